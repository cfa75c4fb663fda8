// The parts of Dispatcher, Reads and Executor that choose, order and run trials
// (machine/trial_txn.h).
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "acl/user_store.h"
#include "base/shortcuts.h"
#include "commands/core/idle_polls.h"
#include "commands/core/needs_user.h"
#include "engine/core/system_keys.h"
#include "machine/trial_txn.h"
#include "resp/value.h"
#include "resp/writer.h"
#include "server/dispatch/dispatcher.h"
#include "server/offload/disk_task.h"

namespace metastore::server {
namespace {

constexpr size_t kMaxTrialBytes = 64 << 10;
constexpr size_t kMaxMessageBytes = 1 << 20;

raft::Index IndexOf(const engine::View& view) {
  std::string value;
  view.Get(engine::Family::kSystem, engine::kAppliedKey, &value);
  return engine::DecodeApplied(value).value_or(engine::Applied()).index;
}

}  // namespace

bool Dispatcher::IsWorthATrial(const Session& session, IdleWrites::Signature signature,
                               uint64_t bytes) {
  if (signature == IdleWrites::kNeverIdle) return false;
  const bool publishes = signature == IdleWrites::kMessages;
  if (publishes ? !MayTellMessages(session) : !server_->idle_writes.IsLikelyIdle(signature))
    return false;
  if (!shortcuts::kTrials || bytes > (publishes ? kMaxMessageBytes : kMaxTrialBytes)) return false;
  if (late_writes_.IsCatchingUp()) return false;  // it would wait for apply, and then run late
  if (server_->pause_mode() != PauseMode::kNone) return false;  // DrainForPause waits for trials
  if (server_->replica().interest().machine_version() != engine::kMachineVersion) return false;
  if (OpenTransactions::IsOpen(session) && session.transaction->reads() > 0) {
    if (NotifiesMisses(settings_)) return false;
  } else if (publishes) {
    return true;
  }
  // A View knows neither maxmemory nor the disk.
  return !session.listening.tracking && !server_->key_profile().active() &&
         !write_gate_.out_of_memory() && !server_->DiskNearlyFull() && !overloaded();
}

bool Dispatcher::TakeTrial(Session* session, const Command* command, commands::Args args,
                           IdleWrites::Signature signature) {
  // A session's trials stay in one group, so that they enter the log in their order.
  if (session->in_flight.reads_waiting > 0 || LacksRoomForRead(*session))
    return Postpone(session, WaitsFor::kReads);
  Taken(session, command, args);
  QueuedRead trial = {session,     session->replies.AddSlot(), command,
                      session->db, session->protocol,          false};
  trial.trial = signature;
  if (OpenTransactions::IsOpen(*session)) {
    ShowQueued(*session);
    Show(*session, *command, args);
    trial.own =
        std::make_unique<QueuedRead::Own>(QueuedRead::Own{nullptr, transactions_.Take(session)});
  }
  reads_.Add(std::move(trial), args);
  session->pipeline.OnWriteWaits(/*had_replies=*/session->usage.bytes_out > 0);
  return true;
}

bool Reads::LogTrials(Session* session) {
  const size_t count = session->in_flight.trials;
  if (count != session->in_flight.reads_queued || session->in_flight.reads_waiting > 0 ||
      count == 0 || count > next_.size()) {
    return false;
  }
  const size_t first = next_.size() - count;
  for (size_t i = first; i < next_.size(); ++i) {
    if (next_.at(i).session != session) return false;
  }
  for (size_t i = first; i < next_.size(); ++i) {
    next_.GetArgs(i, &args_);
    LogTrial(next_.at(i));
  }
  next_.Truncate(first);
  return !session->has_reads();
}

void Reads::ServeTrial(const engine::View& view, QueuedRead& trial, bool is_late,
                       int64_t* clock_ns) {
  Session* session = trial.session;
  // The session's earlier reads must not see its effect.
  if (session->in_flight.reads_parked)
    return parked_.Park(std::move(trial), args_, turn_->boot_ns());
  if (is_late && !session->closed() && !ParkedReads::HoldsUp(trial)) {
    if (trial.postponed == 0) trial.postponed = ++postponed_;
    return parked_.Park(std::move(trial), args_, turn_->boot_ns());
  }
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  const bool runs = !session->closed() && !ParkedReads::HoldsUp(trial) &&
                    session->pipeline.refusal() == nullptr &&
                    (states == nullptr || CheckSlots(*states, trial).ok());
  const bool may_publish =
      runs && states == nullptr && session->listening.subscriptions() == 0 &&
      batches_->Refusal(*session, {WaitsFor::kReads, trial.taken_ns}) == nullptr;
  std::string reply;
  replica::BatchBuilder messages;
  const bool answered =
      runs && executor_->RunTrial(view, trial, args_, may_publish,
                                  replica_->MayTellMessages() ? nullptr : &messages, &reply);
  const int64_t start_ns = std::exchange(*clock_ns, server_->clock().BootNs());
  if (!answered) {
    executor_->EndTrials();
    return LogTrial(trial);
  }
  if (messages.count() > 0) {
    executor_->EndTrials();
    Batches::Target target = {session, std::move(trial.slot), trial.command};
    target.signature = IdleWrites::kMessages;
    target.reply = std::make_unique<std::string>(std::move(reply));
    batches_->AddMessages(&messages, std::move(target), {WaitsFor::kReads, trial.taken_ns});
    session->in_flight.has_logged_trial = true;
    return TrialEnded(session);
  }
  executor_->Count(*session, *trial.command, args_, reply, *clock_ns - start_ns);
  std::move(trial.slot).Fill(std::move(reply));
  sessions_->MarkDirty(session);
  TrialEnded(session);
}

void Reads::LogTrial(QueuedRead& trial) {
  Session* session = trial.session;
  Batches::Target target = {session, std::move(trial.slot), trial.command};
  target.signature = trial.trial;
  const Delay delay = {WaitsFor::kReads, trial.taken_ns};
  if (const Transaction* transaction = trial.transaction()) {
    batches_->Add(*transaction, std::move(target), delay);
  } else {
    session->usage.argument_bytes = ArgumentBytes(args_);
    batches_->Add(args_, std::move(target), delay);
  }
  session->in_flight.has_logged_trial = true;
  TrialEnded(session);
}

void Reads::TrialEnded(Session* session) {
  --session->in_flight.trials;
  --trials_;
  Ended(session);
}

bool Executor::RunTrial(const engine::View& view, const QueuedRead& trial, commands::Args args,
                        bool may_publish, replica::BatchBuilder* for_log, std::string* reply) {
  view.TakeMetOverdue();
  uses_.Mark();
  lookups_.counts = {};
  slice_.Reset();
  std::optional<replica::TrialTxn> txn;
  std::optional<raft::Index> index;
  bool is_idle = false;
  scripting_.set_limits(settings_->script.Within(replica::TrialTxn::kMemoryBytes));
  const bool cold = !FromMemory([&] {
    // Reading the settings costs several times as much as a message, which depends on none.
    static const engine::ClusterSettings kAny;
    const bool only_publishes =
        trial.trial == IdleWrites::kMessages &&
        (trial.transaction() == nullptr || trial.transaction()->reads() == 0);
    if (!only_publishes && !trial_settings_) trial_settings_ = replica::TrialTxn::SettingsOf(view);
    if (!only_publishes && !trial_settings_) return;
    txn.emplace(view, only_publishes ? kAny : *trial_settings_, server_->replica().interest(),
                trial.seed, may_publish);
    txn->CopyMessagesTo(for_log);
    is_idle = TryAll(&*txn, trial, args, reply);
    if (is_idle && txn->events().size() > 0 && txn->has_read()) index = IndexOf(view);
  });
  TakeSettings();
  ReadResults trace;
  TakeTrace(view, &trace);
  is_idle = is_idle && !cold && !trace.met_overdue && !slice_.expired();
  // The data may change before the messages reach the log. In cluster mode, only apply can count
  // the subscribers of all nodes for a script.
  const bool logs_messages = is_idle && for_log != nullptr && for_log->count() > 0;
  if (logs_messages && (txn->has_read() || settings_->cluster_enabled)) is_idle = false;
  if (!is_idle && !(txn && txn->Attached<commands::IdlePolls>().is_due))
    server_->idle_writes.RecordFailedTrial(trial.trial);
  if (!is_idle || (!logs_messages && !Publish(&*txn, index))) {
    uses_.Retract();
    return false;
  }
  if (txn->has_published() && !logs_messages) trial.session->pipeline.OnEffect();
  EndTrace(trial, trace);
  CountLookups(lookups_.counts);
  std::string_view replies = *reply;
  if (trial.transaction() == nullptr || !EnterReplies(&replies)) return true;
  for (size_t i = 0; i < trial.transaction()->size(); ++i) {
    stats_->Count(trial.session->account.work, trial.transaction()->command(i),
                  resp::TakeEncoded(&replies));
  }
  return true;
}

bool Executor::TryAll(replica::TrialTxn* txn, const QueuedRead& trial, commands::Args args,
                      std::string* reply) {
  const Transaction* const transaction = trial.transaction();
  if (transaction == nullptr)
    return TryCommand(txn, trial, {trial.command, Transaction::Kind::kWrite, trial.db, args, {}},
                      reply);
  resp::Writer(reply, trial.protocol).Array(transaction->size());
  for (size_t i = 0; i < transaction->size(); ++i) {
    if (!TryCommand(txn, trial, transaction->at(i), reply) || slice_.expired()) return false;
  }
  return true;
}

bool Executor::TryCommand(replica::TrialTxn* txn, const QueuedRead& trial,
                          const Transaction::Queued& command, std::string* reply) {
  const commands::CommandSpec& spec = *command.command->spec;
  commands::Route route = RouteOf(*txn, trial);
  route.seeds = &txn->random();
  // As in apply, a script has the rights that the state gives to its user.
  const commands::User* cached = std::exchange(route.sender.user, nullptr);
  std::optional<commands::User> user;
  if (cached != nullptr && commands::NeedsUser(spec)) {
    user = commands::FindUser(*txn, cached->name(), FindCommandSpec);
    if (!user) return false;
    route.sender.user = &*user;
  }
  const size_t start = reply->size();
  resp::Writer writer(reply, trial.protocol);
  // An error may come from a limit that only trials have.
  return txn->Try(route, spec, command.db, command.args, writer) && (*reply)[start] != '-' &&
         reply->size() <= replica::TrialTxn::kMemoryBytes;
}

bool Executor::Publish(replica::TrialTxn* txn, std::optional<raft::Index> index) {
  const std::shared_ptr<const engine::CommitEvents> events = txn->events().TakeGathered(0);
  if (events == nullptr) return true;
  if (index) {
    EndTrials();
    return server_->replica().TellAt(*index, events);
  }
  messages_.set_interest(&server_->replica().interest());
  for (size_t i = 0; i < events->size(); ++i) {
    const engine::Event message = (*events)[i];
    messages_.Publish(message.key, message.message, message.kind);
  }
  if (messages_.bytes() >= kMaxMessageBytes) EndTrials();
  return true;
}

void Executor::EndTrials() {
  trial_settings_.reset();
  if (const auto events = messages_.TakeGathered(0)) server_->replica().Tell(events);
}

}  // namespace metastore::server
