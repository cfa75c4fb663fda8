// The part of Dispatcher that routes a command and keeps the commands of a session in order.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "commands/blocking.h"
#include "commands/core/budgeted.h"
#include "commands/core/errors.h"
#include "commands/core/needs_user.h"
#include "resp/parser.h"
#include "resp/refusal.h"
#include "resp/writer.h"
#include "server/dispatch/dispatcher.h"
#include "server/dispatch/local_reads.h"
#include "server/dispatch/sealed_args.h"
#include "server/dispatch/sync_arguments.h"
#include "server/dispatch/write_pause.h"
#include "server/node/shard_forwarding.h"
#include "server/options/declared_settings.h"

namespace metastore::server {
namespace {

using commands::Args;
namespace errors = commands::errors;

// Whoever sends HTTP may do so as often as it likes.
constexpr int64_t kHttpWarningIntervalNs = 60'000'000'000;

// What RESP adds to a request for each argument, at most.
constexpr size_t kMaxFramingBytes = 32;

// Whether taking the command would start a write. Inside MULTI, only EXEC does.
bool StartsWrite(const Session& session, const commands::CommandSpec& spec) {
  if (OpenTransactions::IsOpen(session)) {
    return (spec.flags & commands::kExecutes) != 0 && session.transaction->writes() > 0;
  }
  return spec.handler.write != nullptr || (spec.flags & commands::kWrite) != 0;
}

// What a write adds to the log. The result is exact only if it exceeds `max_bytes`.
uint64_t LoggedBytes(const Session& session, Args args, uint64_t max_bytes) {
  if (!OpenTransactions::IsOpen(session)) return ArgumentBytes(args);
  const Transaction& transaction = *session.transaction;
  if (transaction.broken() || transaction.bytes() <= max_bytes) return 0;
  uint64_t bytes = 0;
  for (const replica::WatchedKey& watched : transaction.watched()) bytes += watched.key.size();
  for (size_t i = 0; i < transaction.size(); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.in_log()) bytes += ArgumentBytes(queued.args);
  }
  return bytes;
}

// A trial may still enter the log, with its session's database, protocol and user.
bool MayPassTrials(const commands::CommandSpec& local) {
  return (local.categories & commands::kAclTransaction) != 0 ||
         (local.Has(commands::Trait::kRepeatable) && !local.Has(commands::Trait::kSelects));
}

// Whether this write shows that its client takes the node for a master. While they know none,
// libraries send PUBLISH to a replica, and one sends scripts there too.
bool ShowsChoice(const Session& session, const commands::CommandSpec& spec) {
  if ((spec.flags & commands::kRunsScript) != 0)
    return !session.identity.Has(Quirk::kSendsScriptsToReplicas);
  return (spec.flags & commands::kPubsub) == 0;
}

}  // namespace

bool Dispatcher::MayServe(Session* session) {
  Pipeline& pipeline = session->pipeline;
  ReplyQueue& replies = session->replies;
  // These waits are the client's own doing, so they make no write late.
  if (session->close_after_reply || !replies.HasRoomForReplies() || replies.stream() != nullptr ||
      session->usage.blocked) {
    pipeline.StopDelay();
    return false;
  }
  // Whether a dismissed client's input is answered depends on the outcome of what is in flight.
  if (session->waiter != nullptr || replies.slot_count() >= kMaxSlots ||
      pipeline.hold() == Hold::kAll || session->in_flight.reads_parked ||
      (session->is_dismissed() ? replies.has_slots()
                               : pipeline.waits_for() != WaitsFor::kNothing && MustWait(session))) {
    pipeline.StartDelay(turn_.boot_ns());
    return false;
  }
  if (pipeline.waits_for() == WaitsFor::kNothing && pipeline.delayed_since_ns() == 0) return true;
  late_writes_.OnResume(session);
  if (pipeline.Resume() == WaitsFor::kPause) server_->blocked_clients.fetch_sub(1);
  return true;
}

bool Dispatcher::MustWait(Session* session) {
  switch (session->pipeline.waits_for()) {
    case WaitsFor::kNothing:
      break;
    case WaitsFor::kReads:
      return session->has_reads();
    case WaitsFor::kSpace:
      return AwaitsSpace(*session);
    case WaitsFor::kRate:
      BeginTurn();
      limits_.Open(session);
      return limits_.IsEarly(*session);
    case WaitsFor::kRoomInLog:
      limits_.OfferTurn(session);
      return LacksRoomInLog(*session);
    case WaitsFor::kSettings:
      return session->in_flight.in_log > 0 ||
             write_gate_.HoldsAfterChange(turn_.wall_ms() - session->usage.last_command_ms,
                                          turn_.boot_ns());
    case WaitsFor::kLog:
      return session->in_flight.in_log > 0;
    case WaitsFor::kPause:
      return server_->pause_mode() != PauseMode::kNone;
    case WaitsFor::kReplies:
      return session->replies.has_slots();
    case WaitsFor::kSlots:
      return router_.Stalls(*session);
    case WaitsFor::kUsers:
      return AwaitsUsers() || versions_.waiting() || IsCatchingUp(session->login.catch_up);
    case WaitsFor::kRace:
      BeginTurn();
      return session->transaction != nullptr && races_.Yields(*session);
    case WaitsFor::kResumption:
      return late_writes_.IsResuming();
    case WaitsFor::kIntake:
      BeginTurn();
      return session->pipeline.refusal() == nullptr && late_writes_.Holds(*session) &&
             !late_writes_.HasTimedOut(*session);
  }
  return false;
}

Dispatcher::Verdict Dispatcher::RefuseLate(Session* session, const Command& command, bool writes) {
  const commands::CommandSpec& spec = *command.spec;
  const bool administers = (spec.flags & commands::kAdmin) != 0 && !session->sync.is_streaming;
  const resp::Refusal* refusal = session->pipeline.refusal();
  if (batches_.IsOutdated(*session) && (writes || administers)) {
    if (session->kind() == SessionKind::kHttp) {
      return End(Reroute(session, command, resp::kWasAway.ToStatus()));
    }
    // It has never written, or it would be dismissed. Its library sends the rest again.
    return End(Drop(session));
  }
  const bool has_left = refusal == &resp::kClientLeft;
  // Such a read would only wait for a timeout of its own.
  const bool is_futile = !late_writes_.is_open() && spec.handler.local == nullptr &&
                         !OpenTransactions::IsOpen(*session) &&
                         AcceptedStaleness(*session, spec, settings_) == kLinearizable;
  if (refusal == nullptr || !(writes || is_futile || (administers && has_left)))
    return Verdict::kNext;
  if (has_left && session->identity.Has(Quirk::kResendsOnlyUnanswered)) return End(Drop(session));
  // A worker that has been released connects again, and may write before it waits. Libraries
  // repeat a pipeline after LOADING, so no earlier write of that may have run.
  const bool is_worker =
      commands::BlockingOf(spec) != nullptr
          ? session->kind() == SessionKind::kResp && !session->MayHaveEffect()
          : !session->pipeline.has_written() && session->identity.Has(Quirk::kRetriesAfterLoading);
  if (is_worker && server_->was_cut_off) refusal = &resp::kWorkerCutOff;
  return End(Reroute(session, command, refusal->ToStatus()));
}

Dispatcher::Verdict Dispatcher::CheckLimits(Session* session, const Command& command) {
  const Status allowed = limits_.Check(session, *command.spec);
  if (allowed.ok()) return Verdict::kNext;
  if (allowed.code() == Code::kBusy) return End(Postpone(session, WaitsFor::kRate));
  return End(Reroute(session, command, allowed));
}

bool Dispatcher::Reject(Session* session, Args args, const Status& refusal) {
  if (refusal.code() == Code::kBusy) return Postpone(session, WaitsFor::kUsers);
  IsHttpLine(args) ? TurnAway(session) : ReplyError(session, Refuse(session, args[0], refusal));
  return true;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::CheckSlot(Session* session,
                                                                        const Command& command,
                                                                        Args args) {
  if (!router_.active()) return Verdict::kNext;
  const Status routed = router_.Route(session, command, args);
  return routed.ok() ? Verdict::kNext : End(Reroute(session, command, routed));
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::CheckIntake(Session* session,
                                                                          const Command& command,
                                                                          Args args, bool writes) {
  if (!writes) {
    const bool waits = late_writes_.IsResuming() && (command.spec->flags & commands::kAdmin) != 0;
    return waits ? End(Postpone(session, WaitsFor::kResumption)) : Verdict::kNext;
  }
  const uint64_t max_bytes = server_->replica().intake().max_request_bytes;
  if (const uint64_t bytes = LoggedBytes(*session, args, max_bytes); bytes > max_bytes) {
    return End(Reroute(session, command, commands::RequestTooLarge(bytes, max_bytes)));
  }
  if (late_writes_.Holds(*session)) {
    session->pipeline.OnWriteWaits(/*had_replies=*/session->usage.bytes_out > 0);
    return End(Postpone(session, WaitsFor::kIntake));
  }
  session->pipeline.OnWriteAdmitted();
  if (session->cues.awaits_promotion && ShowsChoice(*session, *command.spec)) [[unlikely]] {
    session->cues.awaits_promotion = false;
  }
  return Verdict::kNext;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::CheckOrder(Session* session,
                                                                         const Command& command,
                                                                         Args args) {
  if ((command.spec->flags & commands::kAfterReplies) == 0) return Verdict::kNext;
  const commands::Handler& handler = command.spec->handler;
  if (handler.write != nullptr && session->replies.has_slots()) {
    return End(Postpone(session, WaitsFor::kReplies));
  }
  if (!permissions_.DelaysRefusal(session, WouldRefuseLogin(*server_, session, handler, args))) {
    return Verdict::kNext;
  }
  return End(Postpone(session, WaitsFor::kUsers));
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::CheckTransaction(
    Session* session, const Command* command, Args args) {
  const uint32_t flags = command->spec->flags;
  const bool in_multi = OpenTransactions::IsOpen(*session);
  if (in_multi && (flags & commands::kExecutes) != 0) return End(TakeExec(session, command, args));
  if (in_multi && (flags & (commands::kNeverQueued | commands::kWatches)) == 0) {
    Enqueue(session, command, args);
    return Verdict::kTaken;
  }
  if ((flags & commands::kWatches) == 0) return Verdict::kNext;
  if (in_multi || !transactions_.Fits(*session, ArgumentBytes(args))) {
    ReplyError(session, errors::Custom(in_multi ? "ERR WATCH inside MULTI is not allowed"
                                                : kTransactionTooLargeError));
    return Verdict::kTaken;
  }
  // In the log it could run between two writes of one entry, which have one version.
  return session->in_flight.in_log > 0 ? End(Postpone(session, WaitsFor::kLog)) : Verdict::kNext;
}

[[gnu::always_inline]] inline Dispatcher::Verdict Dispatcher::CheckPause(Session* session,
                                                                         const Command& command,
                                                                         Args args) {
  const PauseMode pause = server_->pause_mode();
  if (pause == PauseMode::kNone) return Verdict::kNext;
  const bool waits = pause == PauseMode::kAll || IsPausedAsWrite(server_->replica(), command, args);
  return waits ? End(HoldBack(session)) : Verdict::kNext;
}

[[gnu::always_inline]] inline bool Dispatcher::Take(Session* session, const Command* command,
                                                    Args args, bool is_last) {
  const commands::Handler& handler = command->spec->handler;
  if (handler.local != nullptr && (handler.is_read == nullptr || !handler.is_read(args))) {
    if (session->in_flight.trials > 0 && !MayPassTrials(*command->spec) &&
        (is_last || !reads_.LogTrials(session))) {
      return Postpone(session, WaitsFor::kReads);
    }
    return TakeLocal(session, command, args);
  }
  if (const commands::Blocking* blocking = commands::BlockingOf(*command->spec)) {
    if (const std::optional<int64_t> timeout_ms = commands::TimeoutMs(*blocking, args)) {
      return TakeBlocking(session, command, *blocking, *timeout_ms, args);
    }
  }
  if (command->spec->Has(commands::Trait::kSendsSnapshot)) [[unlikely]] {
    if (session->in_flight.trials > 0) return Postpone(session, WaitsFor::kReads);
    if (!session->sync.rdb_only) return TakeLocal(session, command, args);
    return TakeRead(session, command, SyncArguments(session->sync));
  }
  return handler.write != nullptr ? TakeWrite(session, command, args, is_last)
                                  : TakeRead(session, command, args);
}

bool Dispatcher::Dispatch(Session* session, Args args, bool is_last) {
  BeginTurn();
  batches_.Heard(session);
  CHECK(!args.empty());
  if (session->is_dismissed()) [[unlikely]] {
    if (!session->pipeline.has_effect()) return Drop(session);
    ReplyError(session, resp::PartialPipeline(session->pipeline.dismissal()).ToStatus());
    return true;
  }
  const bool has_limits = !limits_.IsCleared(*session);
  if (has_limits) [[unlikely]]
    limits_.Open(session);
  Status refusal;
  const Command* command = admission_.Find(session, args, &refusal);
  if (command == nullptr) return Reject(session, args, refusal);
  const bool writes = StartsWrite(*session, *command->spec);
  using enum Verdict;
  Verdict verdict = kNext;
  // The door into the log would refuse a write too, but only after it has been counted and shown.
  if (batches_.Refusal(*session) != nullptr) [[unlikely]] {
    verdict = RefuseLate(session, *command, writes);
  }
  if (has_limits && verdict == kNext) [[unlikely]]
    verdict = CheckLimits(session, *command);
  if (verdict == kNext) verdict = CheckSlot(session, *command, args);
  if (verdict == kNext) verdict = CheckIntake(session, *command, args, writes);
  if (verdict == kNext) verdict = CheckOrder(session, *command, args);
  if (verdict == kNext) verdict = CheckTransaction(session, command, args);
  if (verdict == kNext) verdict = CheckPause(session, *command, args);
  return verdict == kNext ? Take(session, command, args, is_last) : verdict == kTaken;
}

bool Dispatcher::Reroute(Session* session, const Command& command, const Status& routed) {
  if (routed.code() == Code::kBusy) return Postpone(session, WaitsFor::kSlots);
  stats_->command(command.index).rejected.Add(1);
  if ((command.spec->flags & commands::kExecutes) != 0) transactions_.End(session);
  if (OpenTransactions::IsOpen(*session)) session->transaction->Break();
  ReplyError(session, routed);
  return true;
}

// Redis counts such clients among the blocked ones.
bool Dispatcher::HoldBack(Session* session) {
  if (session->pipeline.waits_for() != WaitsFor::kPause) server_->blocked_clients.fetch_add(1);
  return Postpone(session, WaitsFor::kPause);
}

bool Dispatcher::Taken(Session* session, const Command* command, Args args) {
  session->pipeline.Resume();
  session->home = &sessions_;
  session->usage.last_command = command;
  session->usage.last_command_ms = turn_.wall_ms();
  session->usage.commands.Add(1);
  session->usage.argument_bytes = ArgumentBytes(args);
  stats_->commands_processed.Add(1);
  session->account.work->commands.Add(1);
  if (router_.active()) router_.CountViolation(*session, *command, args);
  SlowLog& large = server_->large_requests();
  const auto most_bytes =
      static_cast<int64_t>(session->usage.argument_bytes + args.size() * kMaxFramingBytes);
  if (most_bytes >= large.threshold() && (command->spec->flags & commands::kChangesUsers) == 0) {
    large.Took(*session, *command, args, static_cast<int64_t>(RequestBytes(args)));
  }
  const bool queued = OpenTransactions::IsOpen(*session) &&
                      (command->spec->flags & (commands::kExecutes | commands::kNeverQueued)) == 0;
  // EXEC shows what was queued.
  if (!queued && command->spec->handler.local == nullptr) Show(*session, *command, args);
  // CLIENT CACHING stays for the command behind the CLIENT commands, and for a whole transaction.
  if (!session->listening.tracking || queued) return false;
  const Command* outer = command->parent != nullptr ? command->parent : command;
  if (outer->spec->Has(commands::Trait::kKeepsCaching)) return false;
  return tracking_.Takes(session, *command->spec);
}

bool Dispatcher::TakeLocal(Session* session, const Command* command, Args args) {
  if ((command->spec->flags & commands::kAfterReplies) != 0 && session->replies.has_slots()) {
    return Postpone(session, WaitsFor::kReplies);
  }
  // MULTI, EXEC and related commands must find what a WATCH before them watches.
  if (session->in_flight.awaits_watch && session->has_reads())
    return Postpone(session, WaitsFor::kReads);
  session->in_flight.awaits_watch = false;
  if (const std::optional<uint8_t> version = ClusterOptionsVersion(*command, args)) {
    if (session->replies.has_slots()) return Postpone(session, WaitsFor::kReplies);
    // The handler refuses, unless the values stay as they are.
    if (versions_.Require(command->full_name, *version).code() == Code::kBusy) {
      return Postpone(session, WaitsFor::kUsers);
    }
  }
  const bool counts_subscribers =
      command->parent != nullptr && (command->spec->flags & commands::kPubsub) != 0;
  if (counts_subscribers && !settings_.cluster_enabled && !presence_.CatchUp(session)) return false;
  const auto run = [&] {
    Taken(session, command, args);
    RunLocal(session, command, args);
    // Behind its own reply, and MONITOR is shown too.
    Show(*session, *command, args);
  };
  if (command->parent == nullptr && (command->spec->flags & commands::kPubsub) != 0) {
    return presence_.ChangeSubscriptions(session, run) || Postpone(session, WaitsFor::kReplies);
  }
  run();
  return true;
}

void Dispatcher::Show(const Session& session, const Command& command, Args args) {
  if (AuditLog::Watches(command)) [[unlikely]] {
    server_->audit().Ran(AuditLog::Actor::Of(session), session.db, command, args);
  }
  if (server_->monitors().any()) pushes_.Show(session, session.db, command, args, turn_.wall_ms());
}

bool Dispatcher::TakeBlocking(Session* session, const Command* command,
                              const commands::Blocking& blocking, int64_t timeout_ms, Args args) {
  // It is the only one of its session while it waits.
  if (session->replies.has_slots()) return Postpone(session, WaitsFor::kReplies);
  if (command->spec->handler.write != nullptr && overloaded()) {
    return Postpone(session, WaitsFor::kRoomInLog);
  }
  const bool track = Taken(session, command, args);
  const Waiter* waiter = waits_.Begin(session, command, blocking, timeout_ms, args, track);
  if (waiter != nullptr) Try(*waiter);
  return true;
}

bool Dispatcher::TakeWrite(Session* session, const Command* command, Args args, bool is_last) {
  const IdleWrites::Signature signature = IdleWrites::SignatureOf(*command, session->db, args);
  if (session->in_flight.in_log == 0) {
    if (IsWorthATrial(*session, signature, ArgumentBytes(args)))
      return TakeTrial(session, command, args, signature);
  } else if (signature == IdleWrites::kMessages && is_last && !batches_.has_open_batch() &&
             MayTellMessages(*session)) {
    return Postpone(session, WaitsFor::kLog);  // in the log it would wait for a second sync
  }
  // The session's earlier reads must not see this write.
  if (session->has_reads() && !reads_.LogTrials(session))
    return Postpone(session, WaitsFor::kReads);
  if (LacksRoomInLog(*session)) return Postpone(session, WaitsFor::kRoomInLog);
  if ((command->spec->flags & commands::kChangesUsers) != 0) {
    return TakeUserChange(session, command, args);
  }
  if ((command->spec->flags & (commands::kWrite | commands::kRunsScript)) != 0 &&
      AwaitsSpace(*session)) {
    return Postpone(session, WaitsFor::kSpace);
  }
  const bool track = Taken(session, command, args);
  AddToBatch(session, command, args, /*read=*/false, track, signature);
  return true;
}

bool Dispatcher::TakeUserChange(Session* session, const Command* command, Args args) {
  const SealedArgs sealed(*command->spec, args);
  if (!sealed.status().ok()) {
    ReplyError(session, sealed.status());
    return true;
  }
  ShardForwarding* const forwards = ShardForwarding::Of(*server_);
  // It must not overtake the session's writes in this shard's log.
  if (forwards && session->in_flight.in_log > 0) return Postpone(session, WaitsFor::kLog);
  Taken(session, command, args);
  if (forwards) {
    batches_.Ask(forwards->ForwardUserChange(sealed.args()),
                 {session, session->replies.AddSlot(), command});
  } else {
    AddToBatch(session, command, sealed.args(), /*read=*/false, /*track=*/false);
  }
  // What follows is looked at with the rights that this leaves.
  session->pipeline.WaitFor(WaitsFor::kLog);
  return true;
}

bool Dispatcher::TakeRead(Session* session, const Command* command, Args args) {
  if (session->in_flight.in_log > 0) {
    if (session->has_reads()) return Postpone(session, WaitsFor::kReads);
    // Apply knows nothing of CLIENT NO-TOUCH, and must not run a script or a search for long.
    const bool is_deferred = session->no_touch || commands::NeedsUser(*command->spec);
    // Tracking needs the keys at the read's place in the log, but only a script's run reveals them.
    const bool is_tracked_script = (command->spec->categories & commands::kAclScripting) != 0 &&
                                   session->listening.tracking && tracking_.WouldTake(*session);
    const bool is_large = (command->spec->flags & commands::kLargeReply) != 0;
    if (is_tracked_script || command->spec->Has(commands::Trait::kSendsSnapshot) ||
        ArgumentBytes(args) > server_->replica().intake().max_request_bytes ||
        !MayLogRead(session, is_deferred || is_large)) {
      return Postpone(session, WaitsFor::kLog);
    }
    const bool track = Taken(session, command, args);
    if (!is_deferred) {
      AddToBatch(session, command, args, /*read=*/true, track);
      return true;
    }
    auto read = std::make_unique<Transaction>();
    read->Queue(command, args, /*databases=*/0);
    AddPlaceholder(session, command, std::move(read), track);
    return true;
  }
  if (LacksRoomForRead(*session)) return Postpone(session, WaitsFor::kReads);
  const bool track = Taken(session, command, args);
  AddRead(session, command, args, track);
  if ((command->spec->flags & commands::kWatches) != 0) session->in_flight.awaits_watch = true;
  return true;
}

void Dispatcher::RunLocal(Session* session, const Command* command, Args args) {
  if (session->replies.reply_mode == ReplyMode::kSkipNext)
    session->replies.reply_mode = ReplyMode::kSkipThis;
  LocalContext context = executor_.NewContext(session);
  const bool direct = !session->replies.has_slots();
  std::string scratch;
  std::string* out = direct ? session->replies.output().Tail() : &scratch;
  const size_t start = out->size();
  executor_.Run(&context, *command, args, out);
  if (context.continues()) {
    const auto slot = std::make_shared<ReplySlot>(session->replies.AddSlot());
    return executor_.Await(&context, *command, args, [this, session, slot](std::string reply) {
      std::move(*slot).Fill(std::move(reply));
      sessions_.MarkDirty(session);
    });
  }
  if (const LocalContext::Ask ask = context.TakeAsk()) {
    Batches::Target target = {session, session->replies.AddSlot(), command};
    target.asked = SlowLog::Redacted(*command, args);
    batches_.Ask(ask, std::move(target));
    return;
  }
  if (const std::optional<CopiesWait> wait = context.TakeCopiesWait()) {
    // A WAIT that is likely to time out holds up the next commands, as every WAIT does in Redis.
    if (!waits_.Begin(session, command, args, *wait)) session->pipeline.WaitFor(WaitsFor::kReplies);
    return;
  }
  transactions_.Changed(session);
  // SUBSCRIBE and related commands reply with pushes, which CLIENT REPLY does not silence.
  const bool drop = (session->replies.reply_mode == ReplyMode::kSkipThis ||
                     session->replies.reply_mode == ReplyMode::kOff) &&
                    (command->parent != nullptr || (command->spec->flags & commands::kPubsub) == 0);
  if (session->replies.reply_mode == ReplyMode::kSkipThis)
    session->replies.reply_mode = ReplyMode::kOn;
  if (drop) out->resize(start);
  if (direct) {
    session->replies.output().Appended();
  } else if (!scratch.empty()) {
    session->replies.AddSlot(/*drop=*/false).Fill(std::move(scratch));
  }
  sessions_.MarkDirty(session);
}

void Dispatcher::Profile(const Command& command, Args args, Batches::Target* target) {
  if (!server_->key_profile().active()) return;
  if (target->profiled == nullptr) target->profiled = std::make_unique<ProfiledRequest>();
  target->profiled->Add(*command.spec, args);
}

void Dispatcher::AddToBatch(Session* session, const Command* command, Args args, bool read,
                            bool track, IdleWrites::Signature signature) {
  Batches::Target target = {session, session->replies.AddSlot(), command, read};
  Profile(*command, args, &target);
  target.track = track;
  target.signature = signature;
  batches_.Add(args, std::move(target));
}

void Dispatcher::AddPlaceholder(Session* session, const Command* command,
                                std::unique_ptr<Transaction> reads, bool track) {
  Batches::Target target = {session, session->replies.AddSlot(), command, /*read=*/true};
  target.track = track;
  target.reads = std::move(reads);
  batches_.AddPlaceholder(std::move(target));
}

void Dispatcher::AddRead(Session* session, const Command* command, Args args, bool track) {
  if (session->kind() == SessionKind::kResp) session->account.work->reads.Add(1);
  reads_.Add({session, session->replies.AddSlot(), command, session->db, session->protocol, track},
             args);
}

void Dispatcher::Try(const Waiter& waiter) {
  std::vector<std::string_view> args(waiter.args.begin(), waiter.args.end());
  for (const auto& [place, arg] : waiter.other_args) args[place] = arg;
  Session* session = waiter.session;
  if (session->usage.blocked && !permissions_.MayDoEverything(*session)) {
    const Status allowed = permissions_.Check(session, *waiter.command, args);
    if (!allowed.ok()) return waits_.Refuse(session, allowed);
  }
  if (waits_.AnswerIfRead(session)) return;
  session->usage.argument_bytes = ArgumentBytes(args);
  if (waiter.command->spec->handler.write == nullptr) {
    reads_.Add(
        {session, waiter.slot.Lend(), waiter.command, waiter.db, session->protocol, waiter.track},
        args);
  } else if (const auto request = waits_.BeginTry(session, args)) {
    batches_.AddWait(*request, {session, waiter.slot.Lend(), waiter.command});
  } else {
    batches_.Add(args, {session, waiter.slot.Lend(), waiter.command});
  }
}

void Dispatcher::RefuseTooLong(Session* session, int64_t max_args) {
  const Status refusal =
      errors::Custom("ERR a command may have at most " + std::to_string(max_args) + " arguments");
  ReplyError(session, Refuse(session, /*name=*/"", refusal));
}

void Dispatcher::ReplyError(Session* session, const Status& status) {
  BeginTurn();
  session->usage.last_command_ms = turn_.wall_ms();
  std::string line;
  resp::Writer writer(&line, session->protocol);
  commands::WriteError(status, writer);
  stats_->CountError(session->account.work, line);
  session->NoteRefusal(status);
  session->pipeline.RefuseWritesAfter(resp::Refusal::Of(status));
  Answer(session, line);
}

void Dispatcher::TurnAway(Session* session) {
  Drop(session);
  if (turn_.boot_ns() < next_http_warning_ns_) return;
  next_http_warning_ns_ = turn_.boot_ns() + kHttpWarningIntervalNs;
  log::warn(
      "client {} {} closed: it sends HTTP to the Redis port, which may be a cross-protocol attack "
      "from a web page",
      session->id(), session->identity.peer_address);
}

}  // namespace metastore::server
