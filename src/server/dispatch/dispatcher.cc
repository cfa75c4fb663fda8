#include "server/dispatch/dispatcher.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "machine/reply_keeper.h"
#include "replica/catch_up.h"
#include "resp/parser.h"
#include "resp/value.h"
#include "resp/writer.h"
#include "server/consistency/local_reads.h"
#include "server/dispatch/guards.h"
#include "server/dispatch/sync_arguments.h"
#include "server/dispatch/write_pause.h"
#include "server/options/declared_settings.h"

namespace metastore::server {
namespace {

using commands::Args;
using replica::BatchOutcome;
using WaitsFor = Session::WaitsFor;
namespace errors = commands::errors;

// Whoever sends HTTP may do so as often as it likes.
constexpr int64_t kHttpWarningIntervalNs = 60'000'000'000;

// What RESP adds to a request for each argument, at most.
constexpr size_t kMaxFramingBytes = 32;

// How far the node's sums of bytes in flight may lag behind each loop.
constexpr uint64_t kInflightStepBytes = 16 << 10;

// The reply, with the parts that are on disk in place of their placeholders.
OutputBuffer WithSpilledParts(const replica::BatchReply& batch, std::string_view reply,
                              bool is_transaction) {
  OutputBuffer parts;
  std::string_view rest = reply;
  const bool has_elements = is_transaction && EnterReplies(&rest);
  parts.Append(reply.substr(0, reply.size() - rest.size()));
  while (!rest.empty()) {
    const std::string_view value =
        has_elements ? resp::TakeEncoded(&rest) : std::exchange(rest, {});
    if (std::shared_ptr<const SpilledBytes> spilled = replica::FindSpilled(batch, value)) {
      parts.Append(std::move(spilled));
    } else {
      parts.Append(value);
    }
  }
  return parts;
}

void Profile(Server* server, const Command& command, Args args, Batches::Target* target) {
  if (!server->key_profile().active()) return;
  if (target->profiled == nullptr) target->profiled = std::make_unique<ProfiledRequest>();
  target->profiled->Add(*command.spec, args);
}

// For a command that was slow in the log, or had a large reply there.
void AddToLogs(Server* server, const Session& session, commands::SlowCommand command) {
  if (command.ns >= server->slow_log().threshold()) server->slow_log().Add(session, command);
  if (command.reply_bytes < server->large_replies().threshold()) return;
  command.ns = command.reply_bytes;
  server->large_replies().Add(session, std::move(command));
}

// For a reply that is a single value. Whoever timed out did not know whether the node is only
// behind.
void NameActualCause(const replica::Replica& replica, replica::BatchReply* reply) {
  const std::string_view line = reply->bytes;
  if (!line.starts_with("-CLUSTERDOWN ")) return;
  const std::string_view error = line.substr(1, line.find('\r') - 1);
  reply->bytes = "-" + replica::WithActualCause(error, replica.Info()) + "\r\n";
  if (!reply->ends.empty()) reply->ends[0].at = reply->bytes.size();
}

// The arguments of a command as the log may hold them.
class SealedArgs {
 public:
  SealedArgs(const commands::CommandSpec& spec, Args args) : args_(args) {
    if (spec.seal == nullptr) return;
    Result<std::vector<std::string>> sealed = spec.seal(args);
    status_ = sealed.status();
    if (!sealed.ok()) return;
    words_ = std::move(*sealed);
    views_.assign(words_.begin(), words_.end());
    args_ = views_;
  }
  const Status& status() const { return status_; }  // why it cannot run
  Args args() const { return args_; }

 private:
  Status status_;
  std::vector<std::string> words_;
  std::vector<std::string_view> views_;
  Args args_;
};

// The command is not taken before the session has nothing of that kind under way.
bool Postpone(Session* session, WaitsFor what) {
  session->waits_for = what;
  return false;
}

}  // namespace

Dispatcher::Dispatcher(Server* server, replica::Lane lane, LoopStats* stats)
    : server_(server),
      lane_(lane),
      stats_(stats),
      bytes_in_log_(&server->bytes_in_log, kInflightStepBytes),
      bytes_of_reads_(&server->bytes_of_reads, kInflightStepBytes),
      turn_(&server->clock()),
      batches_(&server->replica(), lane, &turn_, &group_commit_, stats, &server->queued_wait_ids),
      presence_(server, lane, &turn_, &sessions_, &batches_),
      pushes_(server, &batches_, &sessions_),
      pubsub_(
          &server->subscriptions(), &server->replica().interest(), &limits_,
          [this](Session* session) { sessions_.MarkDirty(session); },
          [this](Session* session, const engine::Origin& origin,
                 const std::shared_ptr<const std::string>& bytes) {
            pushes_.PushMessage(session, origin, bytes);
          }),
      tracking_(&pushes_, server, &server->replica().interest(), &limits_),
      permissions_(server, lane, &sessions_, &batches_, &pubsub_),
      versions_(&server->replica(), lane, &server->clock()),
      admission_(server, &limits_, &permissions_, &versions_, stats),
      executor_(server, &limits_, stats, &transactions_, &pubsub_, &tracking_, &pushes_),
      waits_(server, &turn_, &sessions_, &executor_, &batches_, &presence_),
      reads_(server, lane, &turn_, &group_commit_, &sessions_, &waits_, &executor_, stats) {
  AddListener(&permissions_);
  AddListener(&pubsub_);
  AddListener(&tracking_);
  AddListener(&waits_);
  AddListener(&pushes_);
  pubsub_.set_on_change([this](Session* session) { presence_.OnSubscriptionsChanged(session); });
  BeginTurn();
  turn_.End();
}

Dispatcher::~Dispatcher() = default;

// --- turns -----------------------------------------------------------------------------------

void Dispatcher::BeginTurn() {
  if (!turn_.Begin()) return;
  group_commit_.TurnBegins(turn_.boot_ns());
  TakeLimits();
}

void Dispatcher::TakeLimits() {
  const uint64_t version = server_->limits_version();
  if (version == limits_version_) return;
  limits_version_ = version;
  limits_ = server_->limits();
  const size_t loops = static_cast<size_t>(std::max(1, server_->loops()));
  guaranteed_bytes_ = limits_.max_inflight_bytes / 4 / loops;
  executor_.TakeLimits();
  reads_.streams().SetPlaces(limits_.output_memory_bytes);
}

bool Dispatcher::IsOverLimit(SharedTotal* bytes, uint64_t own) const {
  bytes->Set(own);
  return own > guaranteed_bytes_ && bytes->total() >= limits_.max_inflight_bytes;
}

void Dispatcher::EndOfTurn() {
  BeginTurn();
  waits_.EndOfTurn();
  for (const Waiter* waiter : waits_.TakeReady()) Try(*waiter);
  presence_.ReportSubscribers();
  batches_.EndOfTurn();
  TakeLimits();  // a CONFIG SET of this turn is in front of its reads
  reads_.EndOfTurn();
  tracking_.EndOfTurn();
  presence_.EndOfTurn();
  permissions_.KnowsUsers();  // it asks in time
  stats_->blocking_keys = waits_.keys();
  stats_->group_blocking_keys = waits_.group_keys();
  stats_->timed_waits = waits_.timed();
  stats_->turns.Add(1);
  bytes_in_log_.Set(batches_.counted_bytes());
  bytes_of_reads_.Set(reads_.counted_bytes());
  turn_.End();
}

void Dispatcher::Rest() {
  turn_.End();
  group_commit_.TurnEnds(server_->clock().BootNs());
}

int64_t Dispatcher::now_ms() {
  BeginTurn();
  return turn_.wall_ms();
}

// --- taking commands -------------------------------------------------------------------------

bool Dispatcher::MayServe(Session* session) {
  if (session->close_after_reply || !session->HasRoomForReplies()) return false;
  if (session->slot_count() >= kMaxSlots || session->reads_parked) return false;
  if (session->stream() != nullptr || session->waiter != nullptr) return false;
  if (session->hold == Session::Hold::kAll) return false;
  switch (session->waits_for) {
    case WaitsFor::kNothing:
      return true;
    case WaitsFor::kReads:
      if (session->has_reads()) return false;
      break;
    case WaitsFor::kEviction:
      if (AwaitsEviction()) return false;
      break;
    case WaitsFor::kRoomInLog:
      if (overloaded()) return false;
      break;
    case WaitsFor::kSettings:
      if (session->in_log > 0 ||
          eviction_.HoldsAfterChange(turn_.wall_ms() - session->last_command_ms, turn_.boot_ns())) {
        return false;
      }
      break;
    case WaitsFor::kLog:
      if (session->in_log > 0) return false;
      break;
    case WaitsFor::kPause:
      if (server_->pause_mode() != PauseMode::kNone) return false;
      server_->blocked_clients.fetch_sub(1);
      break;
    case WaitsFor::kReplies:
      if (session->has_slots()) return false;
      break;
    case WaitsFor::kUsers:
      if (AwaitsUsers() || versions_.waiting()) return false;
      break;
  }
  session->waits_for = WaitsFor::kNothing;
  return true;
}

bool Dispatcher::Dispatch(Session* session, Args args) {
  BeginTurn();
  group_commit_.Heard(&session->pace);
  CHECK(!args.empty());
  Status refusal;
  const Command* command = admission_.Find(session, args, &refusal);
  if (command == nullptr) {
    if (refusal.code() == Code::kBusy) return Postpone(session, WaitsFor::kUsers);
    if (IsHttpLine(args)) {
      TurnAway(session);
    } else {
      ReplyError(session, Refuse(session, args[0], refusal));
    }
    return true;
  }
  const commands::Handler& handler = command->spec->handler;
  const uint32_t flags = command->spec->flags;
  const bool in_multi = OpenTransactions::IsOpen(*session);
  if (in_multi && (flags & commands::kExecutes) != 0) return TakeExec(session, command, args);
  if (in_multi && (flags & (commands::kNeverQueued | commands::kWatches)) == 0) {
    Enqueue(session, command, args);
    return true;
  }
  if ((flags & commands::kWatches) != 0) {
    if (in_multi || !transactions_.Fits(*session, ArgumentBytes(args))) {
      ReplyError(session, errors::Custom(in_multi ? "ERR WATCH inside MULTI is not allowed"
                                                  : kTransactionTooLargeError));
      return true;
    }
    // In the log it could run between two writes of one entry, which have one version.
    if (session->in_log > 0) return Postpone(session, WaitsFor::kLog);
  }
  const bool write = handler.write != nullptr;
  if (const PauseMode pause = server_->pause_mode(); pause != PauseMode::kNone) {
    if (pause == PauseMode::kAll || IsPausedAsWrite(server_->replica(), *command, args)) {
      return HoldBack(session);
    }
  }
  if (handler.local != nullptr && (handler.is_read == nullptr || !handler.is_read(args))) {
    return TakeLocal(session, command, args);
  }
  if (const commands::Blocking* blocking = commands::BlockingOf(*command->spec)) {
    if (const std::optional<int64_t> timeout_ms = commands::TimeoutMs(*blocking, args)) {
      return TakeBlocking(session, command, *blocking, *timeout_ms, args);
    }
  }
  if (command->spec->Has(commands::Trait::kSendsSnapshot)) [[unlikely]] {
    return TakeRead(session, command, SyncArguments(session->sync));
  }
  return write ? TakeWrite(session, command, args) : TakeRead(session, command, args);
}

// Redis counts such clients among the blocked ones.
bool Dispatcher::HoldBack(Session* session) {
  if (session->waits_for != WaitsFor::kPause) server_->blocked_clients.fetch_add(1);
  return Postpone(session, WaitsFor::kPause);
}

bool Dispatcher::Taken(Session* session, const Command* command, Args args) {
  session->waits_for = WaitsFor::kNothing;
  session->home = &sessions_;
  session->last_command = command;
  session->last_command_ms = turn_.wall_ms();
  session->commands.Add(1);
  session->argument_bytes = ArgumentBytes(args);
  stats_->commands_processed.Add(1);
  SlowLog& large = server_->large_requests();
  const auto most_bytes =
      static_cast<int64_t>(session->argument_bytes + args.size() * kMaxFramingBytes);
  if (most_bytes >= large.threshold() && (command->spec->flags & commands::kChangesUsers) == 0) {
    large.Took(*session, *command, args, static_cast<int64_t>(RequestBytes(args)));
  }
  const bool queued = OpenTransactions::IsOpen(*session) &&
                      (command->spec->flags & (commands::kExecutes | commands::kNeverQueued)) == 0;
  // EXEC shows what was queued.
  if (!queued && command->spec->handler.local == nullptr) Show(*session, *command, args);
  // CLIENT CACHING stays for the command behind the CLIENT commands, and for a whole transaction.
  if (!session->tracking || queued) return false;
  const Command* outer = command->parent != nullptr ? command->parent : command;
  if (outer->spec->Has(commands::Trait::kKeepsCaching)) return false;
  return tracking_.Takes(session, *command->spec);
}

bool Dispatcher::TakeLocal(Session* session, const Command* command, Args args) {
  if ((command->spec->flags & commands::kAfterReplies) != 0 && session->has_slots()) {
    return Postpone(session, WaitsFor::kReplies);
  }
  if (const uint8_t version = ClusterOptionsVersion(*command, args); version != 0) {
    if (session->has_slots()) return Postpone(session, WaitsFor::kReplies);
    // The handler refuses, unless the values stay as they are.
    if (versions_.Require(command->full_name, version).code() == Code::kBusy) {
      return Postpone(session, WaitsFor::kUsers);
    }
  }
  const bool counts_subscribers =
      command->parent != nullptr && (command->spec->flags & commands::kPubsub) != 0;
  if (counts_subscribers && !limits_.cluster_enabled && !presence_.CatchUp(session)) return false;
  Taken(session, command, args);
  RunLocal(session, command, args);
  // Behind its own reply, and MONITOR is shown too.
  Show(*session, *command, args);
  return true;
}

void Dispatcher::Show(const Session& session, const Command& command, Args args) {
  if (server_->monitors().any()) pushes_.Show(session, session.db, command, args, turn_.wall_ms());
}

bool Dispatcher::TakeBlocking(Session* session, const Command* command,
                              const commands::Blocking& blocking, int64_t timeout_ms, Args args) {
  // It is the only one of its session while it waits.
  if (session->has_slots()) return Postpone(session, WaitsFor::kReplies);
  if (command->spec->handler.write != nullptr && overloaded()) {
    return Postpone(session, WaitsFor::kRoomInLog);
  }
  const bool track = Taken(session, command, args);
  Try(waits_.Begin(session, command, blocking, timeout_ms, args, track));
  return true;
}

bool Dispatcher::TakeWrite(Session* session, const Command* command, Args args) {
  // The session's earlier reads must not see this write.
  if (session->has_reads()) return Postpone(session, WaitsFor::kReads);
  if (overloaded()) return Postpone(session, WaitsFor::kRoomInLog);
  if ((command->spec->flags & commands::kChangesUsers) != 0) {
    return TakeUserChange(session, command, args);
  }
  if ((command->spec->flags & (commands::kWrite | commands::kRunsScript)) != 0 &&
      AwaitsEviction()) {
    return Postpone(session, WaitsFor::kEviction);
  }
  const bool track = Taken(session, command, args);
  AddToBatch(session, command, args, /*read=*/false, track);
  return true;
}

bool Dispatcher::TakeUserChange(Session* session, const Command* command, Args args) {
  const SealedArgs sealed(*command->spec, args);
  if (!sealed.status().ok()) {
    ReplyError(session, sealed.status());
    return true;
  }
  Taken(session, command, args);
  AddToBatch(session, command, sealed.args(), /*read=*/false, /*track=*/false);
  // What follows is looked at with the rights that this leaves.
  session->waits_for = WaitsFor::kLog;
  return true;
}

bool Dispatcher::TakeRead(Session* session, const Command* command, Args args) {
  const uint32_t flags = command->spec->flags;
  if (session->in_log > 0) {
    // Apply must not build a reply of any size.
    const bool large = (flags & commands::kLargeReply) != 0;
    // A read-only script would hold up apply for as long as it runs.
    if ((command->spec->categories & commands::kAclScripting) != 0) {
      return Postpone(session, WaitsFor::kLog);
    }
    // Nor does it know of CLIENT NO-TOUCH.
    if (large || session->no_touch || !batches_.HasRoomForRead() || reads_avoid_log_ ||
        overloaded())
      return Postpone(session, WaitsFor::kLog);
    const bool track = Taken(session, command, args);
    AddToBatch(session, command, args, /*read=*/true, track);
    return true;
  }
  // Every client may have one read in flight, so the parked reads of others cannot hold it up.
  if (session->reads_queued >= kMaxReadsQueued ||
      (session->has_reads() && IsOverLimit(&bytes_of_reads_, reads_.counted_bytes()))) {
    return Postpone(session, WaitsFor::kReads);
  }
  const bool track = Taken(session, command, args);
  AddRead(session, command, args, track);
  // MULTI, EXEC and UNWATCH behind it must find what it watches.
  if ((flags & commands::kWatches) != 0) session->waits_for = WaitsFor::kReads;
  return true;
}

void Dispatcher::RunLocal(Session* session, const Command* command, Args args) {
  if (session->reply_mode == ReplyMode::kSkipNext) session->reply_mode = ReplyMode::kSkipThis;
  LocalContext context = executor_.NewContext(session);
  const bool direct = !session->has_slots();
  std::string scratch;
  std::string* out = direct ? session->output().Tail() : &scratch;
  const size_t start = out->size();
  executor_.Run(&context, *command, args, out);
  if (const LocalContext::Ask ask = context.TakeAsk()) {
    Batches::Target target = {session, session->AddSlot(), command,
                              static_cast<uint32_t>(args.size())};
    target.asked = SlowLog::Redacted(*command, args);
    batches_.Ask(ask, std::move(target));
    return;
  }
  if (const std::optional<CopiesWait> wait = context.TakeCopiesWait()) {
    std::string reply = out->substr(start);
    out->resize(start);
    return waits_.Begin(session, command, args, *wait, std::move(reply));
  }
  transactions_.Changed(session);
  // What SUBSCRIBE and its like reply are pushes, which CLIENT REPLY does not silence.
  const bool drop =
      (session->reply_mode == ReplyMode::kSkipThis || session->reply_mode == ReplyMode::kOff) &&
      (command->spec->flags & commands::kPubsub) == 0;
  if (session->reply_mode == ReplyMode::kSkipThis) session->reply_mode = ReplyMode::kOn;
  if (drop) out->resize(start);
  if (direct) {
    session->output().Appended();
  } else if (!scratch.empty()) {
    session->Fill(session->AddSlot(false), std::move(scratch));
  }
  sessions_.MarkDirty(session);
}

void Dispatcher::AddToBatch(Session* session, const Command* command, Args args, bool read,
                            bool track) {
  Batches::Target target = {session, session->AddSlot(), command,
                            static_cast<uint32_t>(args.size()), read};
  Profile(server_, *command, args, &target);
  target.track = track;
  batches_.Add(args, std::move(target));
}

void Dispatcher::AddRead(Session* session, const Command* command, Args args, bool track) {
  reads_.Add({session, session->AddSlot(), command, session->db, session->protocol, track,
              AcceptedStaleness(*session, *command->spec, limits_)},
             args);
}

void Dispatcher::Try(const Waiter& waiter) {
  std::vector<std::string_view> args(waiter.args.begin(), waiter.args.end());
  for (const auto& [place, arg] : waiter.other_args) args[place] = arg;
  Session* session = waiter.session;
  if (session->blocked && !permissions_.MayDoEverything(*session)) {
    const Status allowed = permissions_.Check(session, *waiter.command, args);
    if (!allowed.ok()) return waits_.Refuse(session, allowed);
  }
  if (waits_.AnswerIfRead(session)) return;
  session->argument_bytes = ArgumentBytes(args);
  if (waiter.command->spec->handler.write == nullptr) {
    reads_.Add({session, waiter.slot, waiter.command, waiter.db, session->protocol, waiter.track,
                AcceptedStaleness(*session, *waiter.command->spec, limits_)},
               args);
  } else if (const uint64_t wait_id = waits_.BeginTry(session); wait_id != 0) {
    batches_.AddWait(wait_id, args,
                     {session, waiter.slot, waiter.command, static_cast<uint32_t>(args.size())});
  } else {
    batches_.Add(args, {session, waiter.slot, waiter.command, static_cast<uint32_t>(args.size())});
  }
}

void Dispatcher::Answer(Session* session, std::string_view reply) {
  if (!session->TakeDrop()) {
    if (session->has_slots()) {
      session->Fill(session->AddSlot(false), reply);
    } else {
      session->output().Append(reply);
    }
  }
  sessions_.MarkDirty(session);
}

void Dispatcher::RefuseTooLong(Session* session) {
  const Status refusal = errors::Custom("ERR a command may have at most " +
                                        std::to_string(resp::kMaxArgs) + " arguments");
  ReplyError(session, Refuse(session, /*name=*/"", refusal));
}

void Dispatcher::ReplyError(Session* session, const Status& status) {
  BeginTurn();
  session->last_command_ms = turn_.wall_ms();
  std::string line;
  resp::Writer writer(&line, session->protocol);
  commands::WriteError(status, writer);
  stats_->CountError(line);
  Answer(session, line);
}

// --- transactions ----------------------------------------------------------------------------

void Dispatcher::Enqueue(Session* session, const Command* command, Args args) {
  std::string_view refusal;
  if ((command->spec->flags & commands::kNoMulti) != 0) {
    refusal = "ERR Command not allowed inside a transaction";
  } else if (!transactions_.Fits(*session, ArgumentBytes(args))) {
    refusal = kTransactionTooLargeError;
  } else if (eviction_.out_of_memory() && (command->spec->flags & commands::kDenyOom) != 0 &&
             (session->transaction->size() == 0 || !HasGuardAt(*session->transaction, 0)) &&
             session->in_log == 0 && server_->replica().MayReadNow() &&
             eviction_.IsOutOfMemory(*server_->replica().NewView())) {
    // Only a node that is up to date can tell this early. Otherwise EXEC is refused in apply,
    // where a retry under ONCE gets its first reply instead.
    refusal = engine::kOutOfMemoryError;
  } else {
    refusal = GuardRefusal(*session->transaction, *command, args);
  }
  const auto refuse = [this, session](const Status& why) {
    session->transaction->Break();
    ReplyError(session, why);
  };
  if (!refusal.empty()) return refuse(errors::Custom(refusal));
  const SealedArgs sealed(*command->spec, args);
  if (!sealed.status().ok()) return refuse(sealed.status());
  Taken(session, command, args);
  session->transaction->Queue(command, sealed.args(),
                              limits_.cluster_enabled ? 1 : engine::kDatabases);
  transactions_.Changed(session);
  Answer(session, "+QUEUED\r\n");
}

Status Dispatcher::Refuse(Session* session, std::string_view name, const Status& refusal) {
  if (OpenTransactions::IsOpen(*session)) session->transaction->Break();
  const Command* command = server_->commands().Find(name);
  if (command == nullptr || (command->spec->flags & commands::kExecutes) == 0) return refusal;
  transactions_.End(session);
  constexpr std::string_view kPlainError = "ERR ";
  std::string_view why = refusal.message();
  if (why.starts_with(kPlainError)) why.remove_prefix(kPlainError.size());
  return errors::Custom("EXECABORT Transaction discarded because of: " + std::string(why));
}

void Dispatcher::TurnAway(Session* session) {
  session->close_after_reply = true;
  sessions_.MarkDirty(session);
  if (turn_.boot_ns() < next_http_warning_ns_) return;
  next_http_warning_ns_ = turn_.boot_ns() + kHttpWarningIntervalNs;
  log::warn(
      "client {} {} closed: it sends HTTP to the Redis port, which may be a cross-protocol attack "
      "from a web page",
      session->id(), session->peer_address);
}

bool Dispatcher::TakeExec(Session* session, const Command* command, Args args) {
  const Transaction& transaction = *session->transaction;
  std::string_view refusal;
  if (transaction.broken()) {
    refusal = "EXECABORT Transaction discarded because of previous errors.";
  } else if (transaction.may_grow_data() && server_->DiskNearlyFull()) {
    refusal = "EXECABORT Transaction discarded because of: the disk is nearly full";
  }
  if (!refusal.empty()) {
    LoopStats::PerCommand& counters = stats_->command(command->index);
    if (transaction.broken()) {
      Taken(session, command, args);
      counters.calls.Add(1);
      counters.failed.Add(1);
    } else {
      counters.rejected.Add(1);
    }
    transactions_.End(session);
    ReplyError(session, errors::Custom(refusal));
    Show(*session, *command, args);
    return true;
  }
  for (size_t i = 0; i < transaction.size() && !permissions_.MayDoEverything(*session); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.kind == Transaction::Kind::kRefused) continue;  // EXEC has had to wait
    const commands::Verdict verdict =
        permissions_.CheckQueued(session, *queued.command, queued.args);
    if (verdict.ok()) continue;
    session->transaction->Refuse(i, verdict);
    // The other commands must not run without a guard, nor under the token of the whole.
    if (!coordination::IsPrefix(*transaction.command(0).spec) || !HasGuardAt(transaction, 0))
      continue;
    ReplyError(session,
               Refuse(session, args[0], RefuseAtExec(server_, *session, transaction.at(i))));
    return true;
  }
  const bool writes = transaction.writes() > 0;
  const PauseMode pause = server_->pause_mode();
  if (pause == PauseMode::kAll ||
      (pause == PauseMode::kWrites && IsPausedAsWrite(server_->replica(), transaction))) {
    return HoldBack(session);
  }
  if (session->has_reads()) return Postpone(session, WaitsFor::kReads);
  if (writes && AwaitsEviction()) return Postpone(session, WaitsFor::kEviction);
  if (writes && overloaded()) return Postpone(session, WaitsFor::kRoomInLog);
  if (!writes && session->in_log > 0) return Postpone(session, WaitsFor::kLog);
  const bool track = Taken(session, command, args);
  for (size_t i = 0; i < transaction.size() && server_->monitors().any(); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.kind == Transaction::Kind::kRefused) continue;
    pushes_.Show(*session, queued.db, *queued.command, queued.args, turn_.wall_ms());
  }
  Show(*session, *command, args);
  // What follows may depend on what the transaction's local commands do.
  if (!writes) {
    AddRead(session, command, args, track);
    session->waits_for = WaitsFor::kReads;
    return true;
  }
  AddToBatch(session, command, session->transaction.get(), track);
  if (transaction.locals() > 0 || transaction.changes_users()) {
    session->waits_for = WaitsFor::kLog;
  }
  if (transaction.locals() == 0) transactions_.End(session);
  return true;
}

void Dispatcher::AddToBatch(Session* session, const Command* exec, Transaction* transaction,
                            bool track) {
  Batches::Target target = {session, session->AddSlot(), exec, /*argc=*/1};
  transaction->ExecuteAt(target.slot);
  for (size_t i = 0; i < transaction->size(); ++i) {
    const Transaction::Queued queued = transaction->at(i);
    if (!queued.in_log()) continue;
    Profile(server_, *queued.command, queued.args, &target);
    target.queued.push_back({queued.command, static_cast<uint32_t>(queued.args.size())});
  }
  target.track = track;
  batches_.Add(*transaction, std::move(target));
}

// --- answers ---------------------------------------------------------------------------------

void Dispatcher::Handle(replica::BatchReply reply) {
  BeginTurn();
  Batches::Batch& batch = batches_.Find(reply.ticket);
  if (batches_.Settle(&batch, reply.outcome)) return;
  executor_.CountCalls(reply.script_calls);
  const size_t count = batch.targets.size();
  const bool applied = reply.outcome == BatchOutcome::kApplied;
  if (applied) {
    if (reply.ends.size() != count) {
      // ACL LOAD submits a command for each user, and takes the reply of the first.
      CHECK(count == 1 && batch.targets[0].command->spec->handler.local != nullptr);
      reply.bytes.resize(reply.ends[0].at);
      reply.slow.clear();
    }
  } else {
    // It is the reply to each of them.
    reply.bytes.clear();
    resp::Writer(&reply.bytes, 2)
        .Error(reply.outcome == BatchOutcome::kNotApplied ? kNotAppliedError
                                                          : kUnknownOutcomeError);
  }
  if (!applied || (!batch.is_write && count == 1)) NameActualCause(server_->replica(), &reply);
  const auto elapsed_ns =
      static_cast<uint64_t>(std::max<int64_t>(0, turn_.boot_ns() - batch.start_ns));
  for (replica::BatchReply::Slow& slow : reply.slow) {
    const Batches::Target& target = batch.targets[slow.item];
    if (IsTry(*target.session, target.slot)) continue;
    AddToLogs(server_, *target.session, std::move(slow.command));
  }
  size_t begin = 0;
  for (uint32_t i = 0; i < count; ++i) {
    const Batches::Target& target = batch.targets[i];
    Session* session = target.session;
    std::string_view bytes = reply.bytes;
    if (applied) {
      const size_t end = reply.ends[i].at;
      CHECK_GE(end, begin);
      CHECK_LE(end, reply.bytes.size());
      bytes = bytes.substr(begin, end - begin);
      begin = end;
    }
    const int64_t ran_ns = applied ? reply.ends[i].ns : 0;
    if (IsTry(*session, target.slot)) {
      Waits::TryTook(session, ran_ns);
    } else {
      stats_->Count(*target.command, target.argc, bytes);
      if (applied) {
        stats_->command(target.command->index).Took(static_cast<uint64_t>(ran_ns));
        server_->Ran(*target.command, ran_ns);
        if (target.profiled) server_->key_profile().Record(*target.profiled, ran_ns, bytes.size());
      }
    }
    if (target.asked != nullptr) {
      target.asked->ns = static_cast<int64_t>(elapsed_ns);
      target.asked->reply_bytes = static_cast<int64_t>(bytes.size());
      AddToLogs(server_, *session, std::move(*target.asked));
    }
    if (!target.queued.empty()) CountQueued(target, bytes);
    batches_.Answered(target);
    if (applied && reply.ends[i].wakes && !bytes.empty()) presence_.AwaitRounds(session);
    Answer(target, reply, bytes, count == 1 ? &reply.bytes : nullptr);
    sessions_.Release(session);
  }
  if (batch.is_write) {
    stats_->write_latency.Record(elapsed_ns / 1000, count);
    server_->replica().latency_events().Took(LatencyEvent::kCommit,
                                             static_cast<int64_t>(elapsed_ns), server_->clock());
  }
  batches_.Answered(&batch);
}

void Dispatcher::CountQueued(const Batches::Target& exec, std::string_view reply) {
  if (!EnterReplies(&reply)) return;
  for (const Batches::Target::Queued& queued : exec.queued) {
    stats_->Count(*queued.command, queued.argc, resp::TakeEncoded(&reply));
  }
}

void Dispatcher::Answer(const Batches::Target& target, const replica::BatchReply& batch,
                        std::string_view reply, std::string* whole) {
  Session* session = target.session;
  if (IsTry(*session, target.slot) && waits_.TryEnded(session, batch.outcome, reply)) {
    if (session->waiter != nullptr) group_commit_.Gone(&session->pace);
    return;
  }
  group_commit_.Answered(&session->pace);
  if (session->closed()) return;
  std::string joined;
  if (session->transaction != nullptr && session->transaction->ExecutesAt(target.slot)) {
    joined = executor_.FinishTransaction(session, reply);
    reply = joined;
    whole = &joined;
  }
  if (!batch.spilled.empty()) {
    session->Fill(target.slot, WithSpilledParts(batch, reply, !target.queued.empty()),
                  target.after);
  } else if (!target.after.empty()) {
    session->Fill(target.slot, reply, target.after);
  } else if (whole != nullptr && reply.size() >= OutputBuffer::kMoveBytes) {
    session->Fill(target.slot, std::move(*whole));
  } else {
    session->Fill(target.slot, reply);
  }
  sessions_.MarkDirty(session);
}

void Dispatcher::Handle(replica::ReadPermission permission) {
  BeginTurn();
  TakeLimits();
  if (versions_.Handle(permission)) return;
  permissions_.Handle(permission);
  reads_.Handle(permission);
}

bool Dispatcher::Handle(const engine::CommitEvents& events, size_t* next) {
  BeginTurn();
  for (size_t bytes = 0; *next < events.size(); ++*next) {
    if (bytes >= kMaxEventOutputBytes) return false;
    const engine::Event event = events[*next];
    for (EventListener* listener : listeners_) bytes += listener->Handle(event);
  }
  for (EventListener* listener : listeners_) listener->EndOfCommit(events.index());
  return true;
}

void Dispatcher::Unregister(Session* session) {
  server_->clients().Remove(session);
  if (session->monitor) server_->monitors().Remove(session->id());
  if (std::exchange(session->waits_for, WaitsFor::kNothing) == WaitsFor::kPause) {
    server_->blocked_clients.fetch_sub(1);
  }
  pubsub_.Forget(session);
  presence_.Close(session);
  tracking_.Close(session);
  transactions_.End(session);
}

void Dispatcher::Close(std::unique_ptr<Session> session) {
  Session* closed = session.get();
  CHECK(!closed->closed());
  if (closed->kill_requested) batches_.DropScripts(*closed);
  reads_.streams().Close(closed);
  Unregister(closed);
  waits_.Close(closed);
  group_commit_.Gone(&closed->pace);
  sessions_.Close(std::move(session));
}

}  // namespace metastore::server
