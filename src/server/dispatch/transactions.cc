// The part of Dispatcher that queues commands after MULTI and submits them at EXEC.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "acl/user.h"
#include "commands/core/errors.h"
#include "commands/run/run_command.h"
#include "machine/prefix.h"
#include "resp/refusal.h"
#include "server/dispatch/dispatcher.h"
#include "server/dispatch/sealed_args.h"
#include "server/dispatch/write_pause.h"
#include "server/node/key_profile.h"
#include "server/node/shard_forwarding.h"
#include "server/offload/disk_task.h"
#include "server/options/declared_settings.h"
#include "server/session/transaction.h"

namespace metastore::server {
namespace {

// The rules for queueing commands in a transaction that has guards (machine/prefix.h).
bool HasGuardAt(const Transaction& transaction, size_t i) {
  const Transaction::Queued queued = transaction.at(i);
  return replica::IsGuard(*queued.command->spec, queued.args);
}

// A stored reply has to be equal on all replicas, and a retry repeats what the node runs itself.
bool MayRunUnderOnce(const Command& command) {
  const commands::CommandSpec& spec = *command.spec;
  if (replica::IsOnce(spec) || (spec.flags & commands::kAdmin) != 0) return false;
  if (spec.handler.local != nullptr) return spec.Has(commands::Trait::kRepeatable);
  return spec.handler.write != nullptr || (spec.flags & commands::kNoscript) == 0;
}

// Returns the error if the command may not be queued next, and otherwise an empty string.
std::string_view GuardRefusal(const Transaction& transaction, const Command& command,
                              commands::Args args) {
  if (transaction.size() == 0) return {};
  const commands::CommandSpec& spec = *command.spec;
  if (replica::IsGuard(spec, args)) {
    if (!replica::IsOnce(spec) && HasGuardAt(transaction, transaction.size() - 1)) return {};
    return "ERR a prefix without a command must precede the transaction's commands, with ONCE "
           "first";
  }
  if (MayRunUnderOnce(command) || !replica::IsOnce(*transaction.command(0).spec) ||
      !HasGuardAt(transaction, 0)) {
    return {};
  }
  return "ERR this command is not allowed in a transaction with ONCE; send it separately";
}

bool NamesOwnUser(const Session& session, const Command& command, commands::Args args) {
  if ((command.spec->flags & commands::kChangesUsers) == 0) return false;
  const std::string own = session.login.user != nullptr ? session.login.user->name() : "default";
  return std::find(args.begin() + 2, args.end(), own) != args.end();
}

using commands::Args;
namespace errors = commands::errors;

}  // namespace

void Dispatcher::Enqueue(Session* session, const Command* command, Args args) {
  const auto is_out_of_memory = [this] {
    bool certainly = false;
    FromMemory([&] { certainly = write_gate_.IsOutOfMemory(*server_->replica().NewView()); });
    return certainly;
  };
  const auto refuse = [this, session](const Status& why) {
    session->transaction->Break();
    ReplyError(session, why);
  };
  std::string_view refusal;
  if ((command->spec->flags & commands::kNoMulti) != 0) {
    refusal = "ERR Command not allowed inside a transaction";
  } else if ((command->spec->flags & commands::kChangesUsers) != 0 &&
             ShardForwarding::Of(*server_)) {
    refusal = kSharedChangeInMultiError;
  } else if (!transactions_.Fits(*session, ArgumentBytes(args))) {
    refusal = kTransactionTooLargeError;
  } else if (write_gate_.out_of_memory() && (command->spec->flags & commands::kDenyOom) != 0 &&
             (session->transaction->size() == 0 || !HasGuardAt(*session->transaction, 0)) &&
             session->in_flight.in_log == 0 && server_->replica().MayReadNow() &&
             is_out_of_memory()) {
    // Only a node that is up to date and need not wait for its disk can tell this early. Otherwise
    // EXEC is refused in apply, where a retry under ONCE gets its first reply instead.
    return refuse(resp::kOverMaxMemory.ToStatus());
  } else {
    refusal = GuardRefusal(*session->transaction, *command, args);
  }
  if (!refusal.empty()) return refuse(errors::Custom(refusal));
  if (const Command* earlier = session->transaction->WouldOvertake(*command, args)) {
    return refuse(
        errors::Custom(fmt::format("ERR in a transaction, '{0}' cannot precede '{1}', because it "
                                   "would take effect after it; send "
                                   "'{0}' before MULTI or last",
                                   earlier->full_name, command->full_name)));
  }
  const SealedArgs sealed(*command->spec, args);
  if (!sealed.status().ok()) return refuse(sealed.status());
  if (session->transaction->ChoosesCaching(*command)) {
    // The choice ends with the transaction, so an abort leaves no trace. EXEC gives the reply.
    LocalContext context = executor_.NewContext(session);
    std::string unused;
    resp::Writer reply(&unused, session->protocol);
    (void)commands::RunLocal(&context, *command->spec, args, reply);
  }
  Taken(session, command, args);
  session->transaction->Queue(command, sealed.args(),
                              settings_.cluster_enabled ? 1 : engine::kDatabases);
  if (ClusterOptionsVersion(*command, args)) session->transaction->SteersCommands(command);
  if (NamesOwnUser(*session, *command, args)) session->transaction->ChangesOwnUser(command);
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

Dispatcher::Verdict Dispatcher::AbortExec(Session* session, const Command* command, Args args) {
  const Transaction& transaction = *session->transaction;
  const bool is_broken = transaction.broken();
  if (!is_broken && !(transaction.may_grow_data() && server_->DiskNearlyFull()))
    return Verdict::kNext;
  LoopStats::PerCommand& counters = stats_->command(command->index);
  if (is_broken) {
    Taken(session, command, args);
    counters.calls.Add(1);
  }
  (is_broken ? counters.failed : counters.rejected).Add(1);
  transactions_.End(session);
  ReplyError(
      session,
      errors::Custom(is_broken
                         ? "EXECABORT Transaction discarded because of previous errors."
                         : "EXECABORT Transaction discarded because of: the disk is nearly full"));
  Show(*session, *command, args);
  return Verdict::kTaken;
}

Dispatcher::Verdict Dispatcher::CheckQueuedRights(Session* session, Args args) {
  const Transaction& transaction = *session->transaction;
  for (size_t i = 0; i < transaction.size() && !permissions_.MayDoEverything(*session); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.kind == Transaction::Kind::kRefused) continue;  // EXEC has had to wait
    const commands::Verdict verdict =
        permissions_.CheckQueued(session, *queued.command, queued.args, queued.db);
    if (verdict.ok()) continue;
    session->transaction->Refuse(i, verdict);
    // The other commands must not run without a guard, nor under the token of the whole.
    if (!replica::IsPrefix(*transaction.command(0).spec) || !HasGuardAt(transaction, 0)) continue;
    ReplyError(session,
               Refuse(session, args[0], RefuseAtExec(server_, *session, transaction.at(i))));
    return Verdict::kTaken;
  }
  return Verdict::kNext;
}

Dispatcher::Verdict Dispatcher::PostponeExec(Session* session, bool is_read) {
  const Transaction& transaction = *session->transaction;
  const bool writes = transaction.writes() > 0;
  const PauseMode pause = server_->pause_mode();
  if (pause == PauseMode::kAll ||
      (pause == PauseMode::kWrites && IsPausedAsWrite(server_->replica(), transaction))) {
    return End(HoldBack(session));
  }
  if (is_read && session->in_flight.in_log == 0 ? LacksRoomForRead(*session)
                                                : session->has_reads()) {
    return End(Postpone(session, WaitsFor::kReads));
  }
  if (writes && AwaitsSpace(*session)) return End(Postpone(session, WaitsFor::kSpace));
  if (writes && LacksRoomInLog(*session)) return End(Postpone(session, WaitsFor::kRoomInLog));
  if (!writes && session->in_flight.in_log > 0 &&
      !(is_read && MayLogRead(session, /*is_large=*/true))) {
    return End(Postpone(session, WaitsFor::kLog));
  }
  return Verdict::kNext;
}

bool Dispatcher::TakeExec(Session* session, const Command* command, Args args) {
  const Transaction& transaction = *session->transaction;
  Verdict verdict = AbortExec(session, command, args);
  if (verdict == Verdict::kNext) verdict = CheckQueuedRights(session, args);
  if (verdict != Verdict::kNext) return true;
  const IdleWrites::Signature signature = IdleWrites::SignatureOf(transaction);
  if (session->in_flight.in_log == 0 && IsWorthATrial(*session, signature, transaction.bytes())) {
    return TakeTrial(session, command, args, signature);
  }
  if (session->in_flight.trials > 0 && transaction.writes() > 0) reads_.LogTrials(session);
  // Such a transaction is pipelined like a single read.
  const bool is_read =
      transaction.OnlyReads() && transaction.bytes() <= kMaxPipelinedTransactionBytes;
  if (PostponeExec(session, is_read) != Verdict::kNext) return false;
  using enum Races::Verdict;
  const Races::Verdict race =
      transaction.writes() > 0 && !transaction.watched().empty() ? races_.Judge(session) : kSubmit;
  if (race == kYield) return Postpone(session, WaitsFor::kRace);
  const bool track = Taken(session, command, args);
  if (race == kLost) {
    const std::string_view null = session->protocol == 2 ? "*-1\r\n" : "_\r\n";
    executor_.Count(*session, *command, args, null, /*ns=*/0);
    transactions_.End(session);
    Answer(session, null);
    Show(*session, *command, args);
    return true;
  }
  ShowQueued(*session);
  Show(*session, *command, args);
  SubmitExec(session, command, args, is_read, track, signature);
  return true;
}

void Dispatcher::ShowQueued(const Session& session) {
  const Transaction& transaction = *session.transaction;
  const bool is_monitored = server_->monitors().any();
  for (size_t i = 0; i < transaction.size(); ++i) {
    if (!is_monitored && !AuditLog::Watches(transaction.command(i))) continue;
    const Transaction::Queued queued = transaction.at(i);
    if (queued.kind == Transaction::Kind::kRefused) continue;
    server_->audit().Ran(AuditLog::Actor::Of(session), queued.db, *queued.command, queued.args);
    pushes_.Show(session, queued.db, *queued.command, queued.args, turn_.wall_ms());
  }
}

void Dispatcher::SubmitExec(Session* session, const Command* command, Args args, bool is_read,
                            bool track, IdleWrites::Signature signature) {
  const Transaction& transaction = *session->transaction;
  if (is_read && session->in_flight.in_log > 0) {
    return AddPlaceholder(session, command, transactions_.Take(session), track);
  }
  if (is_read) {
    QueuedRead exec = {session,     session->replies.AddSlot(), command,
                       session->db, session->protocol,          track};
    exec.own =
        std::make_unique<QueuedRead::Own>(QueuedRead::Own{nullptr, transactions_.Take(session)});
    return reads_.Add(std::move(exec), args);
  }
  // What follows may depend on what the transaction's local commands do.
  if (transaction.writes() == 0) {
    AddRead(session, command, args, track);
    return session->pipeline.WaitFor(WaitsFor::kReads);
  }
  Batches::Target target = {session, session->replies.AddSlot(), command};
  target.track = track;
  target.signature = signature;
  for (size_t i = 0; i < transaction.size() && server_->key_profile().active(); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.in_log()) Profile(*queued.command, queued.args, &target);
  }
  executor_.SubmitTransaction(std::move(target));
}

}  // namespace metastore::server
