// Executor: runs what an io loop runs itself, and not the log: local commands,
// reads on a View, and transactions that consist of these. It counts what was run. Owning loop
// only.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "commands/core/command_table.h"
#include "commands/run/bounded_read.h"
#include "commands/scripting.h"
#include "config/settings.h"
#include "engine/core/events.h"
#include "engine/core/view.h"
#include "machine/trial_txn.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/pushes.h"
#include "server/node/server.h"
#include "server/offload/read_jobs.h"
#include "server/offload/time_slice.h"
#include "server/pubsub/pubsub.h"
#include "server/pubsub/tracking.h"
#include "server/session/loop_sessions.h"
#include "server/session/open_transactions.h"
#include "server/session/queued_read.h"
#include "types/core/key_uses.h"

namespace metastore::server {

class ReplyStream;

class Executor {
 public:
  // The pointers outlive the object.
  Executor(Server* server, const Settings* settings, LoopStats* stats,
           OpenTransactions* transactions, PubSub* pubsub, Tracking* tracking, Pushes* pushes,
           Batches* batches, LoopSessions* sessions);

  const types::EncodingLimits& encoding_limits() const { return settings_->encoding; }
  // The limits have changed.
  void TakeSettings() { scripting_.set_limits(settings_->script); }

  LocalContext NewContext(Session* session) {
    return LocalContext(*server_, *session, {pubsub_, tracking_});
  }
  // Adds the reply to *out.
  void Run(LocalContext* context, const Command& command, commands::Args args, std::string* out);

  // For a command that answers later: asks, runs its continuations, counts it and passes its reply
  // to `done`, even if the client has left.
  using Done = std::function<void(std::string reply)>;
  void Await(LocalContext* context, const Command& command, commands::Args args, Done done);

  // Begin and Flush surround each group of reads.
  types::UseRecorder& uses() { return uses_; }

  ReadJobs& jobs() { return jobs_; }

  enum class Outcome : uint8_t {
    kReplied,
    kLarge,       // the reply has to be streamed
    kMetOverdue,  // see View::TakeMetOverdue; never if `time_is_logged`
    kInJob,       // it continues as Session::job; run it again when that is done
    kLater,       // EXEC takes its slot along, waits for a local command, and counts itself
    kNeedsLog,    // EXEC's replies do not fit in memory, and only apply can write them to disk
  };
  // The same for a read, also for EXEC. Unless kReplied, *out is as it was.
  Outcome Run(const engine::View& view, QueuedRead& read, commands::Args args, bool time_is_logged,
              std::string* out);
  // Runs a write or a transaction as a read (machine/trial_txn.h). False: it must enter the
  // log. If `for_log` is given, its messages are added to that and not delivered.
  bool RunTrial(const engine::View& view, const QueuedRead& trial, commands::Args args,
                bool may_publish, replica::BatchBuilder* for_log, std::string* reply);
  // Delivers the messages of the trials so far. It must precede any other View, and any write that
  // enters the log.
  void EndTrials();
  // The command has run so long: for the statistics and SLOWLOG.
  void Took(const Session& session, const Command& command, commands::Args args, int64_t ns,
            size_t reply_bytes);
  // The same, and the reply, for a command that ran elsewhere.
  void Count(const Session& session, const Command& command, commands::Args args,
             std::string_view reply, int64_t ns);
  // To be said before the read runs on that View, or its stream begins.
  void Remember(const QueuedRead& read, const Command& command, commands::Args args) {
    if (read.track) tracking_->Remember(read.session, *command.spec, args);
  }
  // Of keys that the read has not found, where clients of this node want to know of them. They are
  // told when all reads of the View have run.
  void NotifyMisses(const engine::View& view, int db, const Command& command, commands::Args args) {
    if (NotifiesMisses(*settings_) && !misses_are_told_) AddMisses(view, db, command, args);
  }
  void TellMisses();
  // For a command of a batch. `end` is null unless the batch was applied.
  void CountLogged(Batches::Target& target, const replica::BatchReply::End* end,
                   std::string_view reply, int64_t elapsed_ns);
  // For a command that was slow in the log, or had a large reply there.
  void AddToLogs(const Session& session, commands::SlowCommand command);
  void CountStream(const ReplyStream& stream);
  // For a command that has not run, and for a read that has failed without running.
  void CountRejected(const Session& session, const Command& command, std::string_view error);
  void CountFailed(const Session& session, const Command& command, std::string_view error) {
    stats_->Count(session.account.work, command, error);
  }
  // So many commands have been answered together after this time.
  void CountWrites(size_t count, int64_t ns);
  void CountReads(size_t count, int64_t ns) {
    stats_->read_latency.Record(static_cast<uint64_t>(ns) / 1000, count);
  }
  void CountLookups(types::LookupCounts lookups) { stats_->CountLookups(lookups); }
  // Adds what scripts have called to the statistics.
  void CountCalls(const std::vector<commands::CallStats>& calls);

  // Sends the open transaction of the target's session to the log.
  void SubmitTransaction(Batches::Target target);
  // Makes the reply of a transaction that ran in the log. `replies` are those of the commands that
  // did, as an array; the local ones run now, and theirs take their places among the others. If one
  // of them answers later, so does `done`, unless the client leaves first.
  void FinishTransaction(Session* session, uint64_t slot, std::string_view replies, Done done);
  // Its EXEC was refused.
  void DropTransaction(Session* session) { transactions_->End(session); }

 private:
  struct Unfinished;
  void Continue(Session* session, const std::shared_ptr<Unfinished>& exec);
  // The next command of `exec` has just run in that context, and answers later.
  void Suspend(LocalContext* context, const std::shared_ptr<Unfinished>& exec);
  // What the log has no part in: a local command, or one that is refused.
  void RunHere(LocalContext* context, const Transaction::Queued& queued, std::string* out);
  // Unless kReplied or kLater, the transaction is still there.
  Outcome RunTransaction(const engine::View& view, QueuedRead& exec, bool time_is_logged,
                         std::optional<ReadResults> from_job, std::string* out);
  // False: the reply is too large, and incomplete.
  bool RunShort(const engine::View& view, const QueuedRead& read, commands::Args args,
                std::string* out);
  commands::Route RouteOf(const engine::View& view, const QueuedRead& read);
  bool TryCommand(replica::TrialTxn* txn, const QueuedRead& trial,
                  const Transaction::Queued& command, std::string* reply);
  bool TryAll(replica::TrialTxn* txn, const QueuedRead& trial, commands::Args args,
              std::string* reply);
  // Passes on the messages of a trial that depend on the state at `index`, if any. False: they
  // have to take the log.
  bool Publish(replica::TrialTxn* txn, std::optional<raft::Index> index);
  // After a run on this thread: starts a job if the run was `cold` or its script too slow.
  bool MoveToJob(const QueuedRead& read, commands::Args args, bool cold);
  ReadResults RunQueuedReads(const engine::View& view, const QueuedRead& exec);
  // The effects of a transaction's reads that are about to be streamed.
  void BeforeStream(const engine::View& view, const QueuedRead& exec);
  bool HasTrace() { return scripting_.trace().has_stats() || script_events_.size() > 0; }
  // Collects what the reads that have just run on the View leave besides their replies.
  void TakeTrace(const engine::View& view, ReadResults* results);
  // Passes on what the scripts of the read have called.
  void EndTrace(const QueuedRead& read, const ReadResults& results);
  void AddMisses(const engine::View& view, int db, const Command& command, commands::Args args);

  Server* const server_;
  const Settings* const settings_;
  LoopStats* const stats_;
  OpenTransactions* const transactions_;
  PubSub* const pubsub_;
  Tracking* const tracking_;
  Pushes* const pushes_;
  Batches* const batches_;
  LoopSessions* const sessions_;
  const commands::Scripting::Finder find_command_;
  commands::Scripting scripting_;
  ReadJobs jobs_;
  TimeSlice slice_;
  engine::Events misses_;
  bool misses_are_told_ = false;  // the last read ran as a job, which looked them up
  types::UseRecorder uses_;
  types::Lookups lookups_;  // of the current read or trial
  engine::Events script_events_;
  // Both until EndTrials.
  std::optional<engine::ClusterSettings> trial_settings_;
  engine::Events messages_;
};

}  // namespace metastore::server
