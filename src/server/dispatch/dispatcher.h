// Dispatcher: takes the parsed commands of one io loop's sessions and sees that each is answered:
// local commands at once, reads at the end of the turn on one View, writes in the turn's batch.
//
// A turn is: Dispatch for everything that arrived, then one EndOfTurn. No View that serves a read
// is taken before the turn's last recv, so every read of the turn is linearizable with one check.
//
// The order within a session is kept without waiting where that is possible:
//   write, then read    the read follows the write into the log (machine/logged_reads.h);
//   read, then write    the write is not taken until the reads are answered, which without a
//                       round trip is the end of this turn.
// A write that is likely to change nothing is taken as a read, a trial. Because it may still enter
// the log, the next command waits for it.
//
// Here is the order of a session's commands and that of a turn. What is under way belongs to
// others: Batches has what runs in the log, Reads what runs on a View, Waits the clients that wait
// for keys, OpenTransactions what is queued behind MULTI. Executor calls the handlers, and
// BatchReplies distributes what the log answers. dispatcher.cc has the turn,
// routing.cc the route of a command, and transactions.cc MULTI and EXEC.
// No libevent, no socket, no thread: tests drive it by hand. io role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/shared_total.h"
#include "base/shortcuts.h"
#include "machine/logged_reads.h"
#include "server/dispatch/admission.h"
#include "server/dispatch/batch_replies.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/executor.h"
#include "server/dispatch/late_writes.h"
#include "server/dispatch/permissions.h"
#include "server/dispatch/presence_reporter.h"
#include "server/dispatch/pushes.h"
#include "server/dispatch/races.h"
#include "server/dispatch/reads.h"
#include "server/dispatch/slot_router.h"
#include "server/dispatch/user_limits.h"
#include "server/dispatch/waits.h"
#include "server/dispatch/write_gate.h"
#include "server/node/server.h"
#include "server/pubsub/pubsub.h"
#include "server/pubsub/tracking.h"
#include "server/session/event_listener.h"
#include "server/session/loop_sessions.h"
#include "server/session/open_transactions.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

// Reads of one client that one turn takes.
inline constexpr uint32_t kMaxReadsQueued = 256;
// Commands of one client that may be unanswered.
inline constexpr size_t kMaxSlots = 16 << 10;
// A larger transaction that only reads waits for its client's writes, and the next command for it.
inline constexpr size_t kMaxPipelinedTransactionBytes = 256 << 10;
// What events may put into outputs, which may be those of many clients, before these are sent.
inline constexpr size_t kMaxEventOutputBytes = 16 << 20;

class Dispatcher {
 public:
  Dispatcher(Server* server, replica::Lane lane, LoopStats* stats);
  ~Dispatcher();

  // Takes a command, or returns false and leaves no trace: offer it again once MayServe says so.
  // `is_last`: nothing has arrived after this command.
  bool Dispatch(Session* session, commands::Args args, bool is_last = false);

  // The session's command had more than `max_args` arguments, and nothing of it was kept.
  void RefuseTooLong(Session* session, int64_t max_args);
  // Replies an error in the place of a command, such as a breach of the protocol.
  void ReplyError(Session* session, const Status& status);

  // See Permissions.
  bool KnowsUsers() { return permissions_.KnowsUsers(); }
  // The cluster has been asked for them and may still answer.
  bool AwaitsUsers() { return !KnowsUsers() && !permissions_.has_no_answer(); }
  bool AwaitsCatchUp(uint64_t* request) { return permissions_.AwaitsCatchUp(request); }
  bool IsCatchingUp(uint64_t request) const { return permissions_.IsCatchingUp(request); }
  // Whether a command of this session would be taken as far as can be known without seeing it.
  bool MayServe(Session* session);
  // No command enters the log: too many bytes are in flight there. Falls with answers.
  bool overloaded() { return IsOverLimit(&bytes_in_log_, batches_.counted_bytes()); }
  // The same, or this session pipelines more than the cluster delivers (Replica::WindowBytes), or
  // its user has more than its share there.
  bool LacksRoomInLog(const Session& session) {
    return overloaded() || limits_.ExceedsShare(session) ||
           (session.in_flight.bytes_in_log >= kUnpacedBytes && IsWindowFull());
  }
  // While many replies are on disk, a read waits for its client's writes instead of following them
  // into the log, where its reply is made whether or not the client reads.
  void set_reads_avoid_log(bool avoid) { reads_avoid_log_ = avoid; }

  // Hands over the batch, unless that is to wait for others (group_commit.h), and serves the reads.
  void EndOfTurn();
  // Submits a batch that waits for others before its time is up.
  void SubmitHeldBatch();
  // `wake` makes this loop take a turn, when another loop has released the batch that it holds.
  void set_wake(std::function<void()> wake) { batches_.set_wake(std::move(wake)); }
  // The loop has done what came of the turn, and waits for the next one, which has another time.
  void Rest() { turn_.End(); }
  // Some parked reads or streams may run now: do not wait for events before the next turn.
  bool HasRunnableReads() const { return reads_.HasRunnable(); }
  // Other threads ring its bell when a read may continue. Connect that to the loop.
  const DiskThreads& disk_threads() { return executor_.jobs().threads(); }
  // The session's client has taken next to nothing of a large reply for kStreamStallNs: it is to be
  // closed.
  bool Stalled(const Session& session) const { return reads_.streams().IsStalled(session); }

  // The boot time at which a client's wait ends, or that of the batch; INT64_MAX: none does. A turn
  // is due then.
  int64_t next_deadline_ns() const {
    return std::min({waits_.next_deadline_ns(), batches_.held_until_ns(),
                     write_gate_.deadline_ns(turn_.boot_ns()), router_.next_deadline_ns(),
                     races_.next_deadline_ns(), permissions_.deadline_ns(), limits_.deadline_ns(),
                     turn_.boot_ns() < window_poll_ns_ ? window_poll_ns_ : INT64_MAX});
  }
  // CLIENT UNBLOCK was said of the session.
  void Unblock(Session* session) { waits_.Unblock(session); }
  // For a session that is dismissed.
  void EndWait(Session* session, Waiter::End end) { waits_.Stop(session, end); }
  // For one that is killed.
  void DropScripts(const Session& session) { batches_.DropScripts(session); }

  // Answers of the replica for this lane.
  void Handle(replica::BatchReply&& reply);
  void Handle(replica::ReadPermission permission);
  // Events of a commit, in front of its replies, from *next on. False: so much has been put into
  // outputs (kMaxEventOutputBytes) that they are to be sent before this goes on at *next.
  bool Handle(const engine::CommitEvents& events, size_t* next);
  // Each event goes to the listeners in the order in which they were added. A listener outlives the
  // Dispatcher's last turn.
  void AddListener(EventListener* listener) { listeners_.push_back(listener); }

  // What another loop has for this client.
  void Deliver(Session* session, const Push& push) { pushes_.Deliver(session, push); }
  uint64_t shared_bytes() const { return pushes_.shared_bytes(); }

  // Sessions whose output may have grown since the last call. The caller clears nothing: a session
  // is in the list once. Closed ones are left out.
  void TakeDirty(std::vector<Session*>* sessions) { sessions_.TakeDirty(sessions); }
  // Where the replies of reads go if a turn makes too many for the memory.
  void SpillRepliesOf(const replica::LaneSink* lane) {
    sessions_.spill_file_for = [lane](size_t bytes) { return lane->SpillFileFor(bytes); };
  }

  // Removes the client from all that other clients can see. It must come before the peer can
  // observe the end of the connection, and may be repeated.
  void Unregister(Session* session);
  // The client is gone: unregisters it. Answers that are still due are dropped when they come.
  void Close(std::unique_ptr<Session> session);

  // This node was away. Clients that connected before may write no more.
  void OnAbsence(uint64_t absences);
  // For a session that finds a watched key changed, and so sends no EXEC.
  void ReportLostRace(const Session& session) { races_.ReportLoss(session); }
  const Batches& batches() const { return batches_; }
  replica::HandoverPhase handover_phase() const { return late_writes_.phase(); }

  // Commands handed over or waiting for a View, of all sessions.
  size_t outstanding() const { return batches_.commands() + reads_.commands(); }
  size_t streams() const { return reads_.streams().size(); }
  uint64_t inflight_bytes() const { return batches_.counted_bytes() + reads_.counted_bytes(); }
  uint64_t tracking_bytes() const { return tracking_.bytes(); }
  const Settings& settings() const { return settings_; }
  Server& server() { return *server_; }
  LoopStats& stats() { return *stats_; }
  // The wall clock, read once a turn.
  int64_t now_ms();

 private:
  // Every client may have this much in the log, so that a bulk load does not hold up the others.
  static constexpr uint64_t kUnpacedBytes = 64 << 10;

  bool IsWindowFull();
  // Whether the cause of Pipeline::waits_for still holds.
  bool MustWait(Session* session);
  void BeginTurn();
  void TakeSettings();
  void StoreDeclaredSettings();
  // Sets this loop's part of a sum, and compares the sum with max-inflight-bytes.
  bool IsOverLimit(SharedTotal* bytes, uint64_t own) const;

  // The stages of Dispatch and TakeExec. A command goes through them until one ends its way.
  enum class Verdict : uint8_t { kPostponed, kTaken, kNext };
  static Verdict End(bool is_taken) { return is_taken ? Verdict::kTaken : Verdict::kPostponed; }
  Verdict RefuseLate(Session* session, const Command& command, bool writes);
  Verdict CheckLimits(Session* session, const Command& command);
  Verdict CheckSlot(Session* session, const Command& command, commands::Args args);
  Verdict CheckIntake(Session* session, const Command& command, commands::Args args, bool writes);
  Verdict CheckOrder(Session* session, const Command& command, commands::Args args);
  Verdict CheckTransaction(Session* session, const Command* command, commands::Args args);
  Verdict CheckPause(Session* session, const Command& command, commands::Args args);
  Verdict AbortExec(Session* session, const Command* command, commands::Args args);
  Verdict CheckQueuedRights(Session* session, commands::Args args);
  Verdict PostponeExec(Session* session, bool is_read);
  // For a command that is unknown, or that Admission refuses.
  bool Reject(Session* session, commands::Args args, const Status& refusal);
  bool Take(Session* session, const Command* command, commands::Args args, bool is_last);
  void ShowQueued(const Session& session);
  void SubmitExec(Session* session, const Command* command, commands::Args args, bool is_read,
                  bool track, IdleWrites::Signature signature);

  // What is replied to a command that may not run. It breaks an open transaction, and an EXEC, as
  // one with arguments, ends it.
  Status Refuse(Session* session, std::string_view name, const Status& refusal);
  // The command is not taken before the session has nothing of that kind in flight.
  static bool Postpone(Session* session, WaitsFor what) {
    session->pipeline.WaitFor(what);
    return false;
  }
  // The command is not taken while CLIENT PAUSE holds.
  bool HoldBack(Session* session);
  void DrainForPause();
  bool AwaitsSpace(const Session& session) {
    const int db = session.db;
    return write_gate_.HoldsWrites(batches_.counted_bytes(), turn_.boot_ns()) ||
           write_gate_.HoldsWritesTo(db, batches_.counted_bytes(db), turn_.boot_ns());
  }
  // For a command that SlotRouter does not let through. False: it has to wait.
  bool Reroute(Session* session, const Command& command, const Status& routed);
  // Closes the connection of a client that speaks HTTP, without a word.
  void TurnAway(Session* session);

  // Each takes a command of its kind, or returns false where that must wait for others.
  bool TakeLocal(Session* session, const Command* command, commands::Args args);
  bool TakeBlocking(Session* session, const Command* command, const commands::Blocking& blocking,
                    int64_t timeout_ms, commands::Args args);
  bool TakeWrite(Session* session, const Command* command, commands::Args args, bool is_last);
  // Whether to run the write as a read first (machine/trial_txn.h).
  bool IsWorthATrial(const Session& session, IdleWrites::Signature signature, uint64_t bytes);
  // The command may be EXEC.
  bool TakeTrial(Session* session, const Command* command, commands::Args args,
                 IdleWrites::Signature signature);
  // A subscriber's own message must stand between two of its replies, which only the log arranges.
  bool MayTellMessages(const Session& session) const {
    return shortcuts::kTrials && session.listening.subscriptions() == 0 && !router_.active() &&
           server_->replica().MayTellMessages();
  }
  bool TakeUserChange(Session* session, const Command* command, commands::Args args);
  bool TakeRead(Session* session, const Command* command, commands::Args args);
  // Every client may have one read in flight, so the parked reads of others cannot hold it up.
  bool LacksRoomForRead(const Session& session) {
    return session.in_flight.reads_queued >= kMaxReadsQueued || limits_.ExceedsReadShare(session) ||
           (session.has_reads() && IsOverLimit(&bytes_of_reads_, reads_.counted_bytes()));
  }
  // Whether a read may follow its session's writes into the log now.
  bool MayLogRead(Session* session, bool is_large) {
    return batches_.HasRoomForRead() && !reads_avoid_log_ && !overloaded() &&
           (!is_large || Batches::TakeViewCredit(session));
  }
  void AddPlaceholder(Session* session, const Command* command, std::unique_ptr<Transaction> reads,
                      bool track);
  bool TakeExec(Session* session, const Command* command, commands::Args args);
  // A command inside MULTI: QUEUED, or an error that breaks the transaction.
  void Enqueue(Session* session, const Command* command, commands::Args args);
  // The books of a command that is taken. Returns whether the keys that it reads are to be
  // remembered for the client's cache.
  bool Taken(Session* session, const Command* command, commands::Args args);

  void RunLocal(Session* session, const Command* command, commands::Args args);
  void AddToBatch(Session* session, const Command* command, commands::Args args, bool read,
                  bool track, IdleWrites::Signature signature = IdleWrites::kNeverIdle);
  // Notes the command's keys in the target while the key profile is active.
  void Profile(const Command& command, commands::Args args, Batches::Target* target);
  // To the clients in MONITOR mode.
  void Show(const Session& session, const Command& command, commands::Args args);
  void AddRead(Session* session, const Command* command, commands::Args args, bool track);
  // Runs the command of a client that waits once more, in its own place of the session.
  void Try(const Waiter& waiter);

  // What the node itself answers to a command, in its place among the session's replies.
  void Answer(Session* session, std::string_view reply) {
    session->replies.Add(reply);
    sessions_.MarkDirty(session);
  }
  // Closes the connection after the replies that are due, and before that of this command.
  // Returns true, because the command counts as taken.
  bool Drop(Session* session) {
    session->close_after_reply = true;
    sessions_.MarkDirty(session);
    return true;
  }

  Server* const server_;
  LoopStats* const stats_;

  Settings settings_;
  uint64_t settings_version_ = 0;
  // What this loop may have in flight whatever the others have, so that none is starved.
  uint64_t guaranteed_bytes_ = 0;
  int64_t window_poll_ns_ = 0;  // nothing wakes the loop when the window grows
  SharedTotal bytes_in_log_;
  SharedTotal bytes_of_reads_;
  bool reads_avoid_log_ = false;
  int64_t next_http_warning_ns_ = 0;
  // The last requests of WriteDrain that this loop has answered, marked and probed for.
  struct {
    uint64_t answered = 0;
    uint64_t marked = 0;
    uint64_t probed = 0;
    uint64_t mark = 0;  // of Batches
  } drain_;
  TurnClock turn_;
  DiskTask settings_loader_;

  WriteGate write_gate_{&server_->replica().space_limit(), &server_->replica().job_board(),
                        &server_->replica()};
  LateWrites late_writes_{&server_->replica(), &turn_};
  UserLimits limits_{server_, &settings_, &settings_version_, &turn_, stats_};
  LoopSessions sessions_;
  Batches batches_;
  Races races_{&server_->replica(), &turn_, &batches_};
  PresenceReporter presence_;
  Pushes pushes_;
  PubSub pubsub_;
  Tracking tracking_;
  Permissions permissions_;
  VersionGate versions_;
  Admission admission_;
  OpenTransactions transactions_;
  Executor executor_;
  SlotRouter router_;
  Waits waits_;
  Reads reads_;
  BatchReplies batch_replies_;
  std::vector<EventListener*> listeners_;
};

}  // namespace metastore::server
