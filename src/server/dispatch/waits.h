// Waits: the clients of an io loop that wait, from their command to its answer: for something to
// come to a key (BLPOP and its like), or for other nodes (WAIT).
//
// A command that waits for keys runs like any other, in the log or on a View, and the wait goes on
// while these tries get nothing. server/session/waiter.h names the states. For the statistics and
// SLOWLOG all tries are one command, which ends with the wait. Owning loop only.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "commands/blocking.h"
#include "engine/core/view.h"
#include "replica/replica.h"
#include "resp/refusal.h"
#include "server/dispatch/blocked.h"
#include "server/dispatch/queued_waits.h"
#include "server/dispatch/stream_waits.h"
#include "server/node/server.h"
#include "server/polling/claim_timers.h"
#include "server/polling/poll_shapes.h"
#include "server/session/copies.h"
#include "server/session/loop_sessions.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

class Batches;
class Executor;

inline constexpr std::string_view kUnblockedError =
    "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";
inline constexpr resp::Refusal kWaitCutOff = {
    resp::Cause::kClusterDown, "this node is cut off from the cluster, so the wait has ended",
    "use another node"};

// From this many blocked clients on a node, the timeouts of repeated polls are aligned.
inline constexpr int64_t kManyBlockedClients = 16;

class Waits : public EventListener {
 public:
  // Asks the replica for permission to read, and returns the ticket.
  using RequestRead = std::function<uint64_t()>;

  // The pointers outlive the object.
  Waits(Server* server, const TurnClock* turn, LoopSessions* sessions, Executor* executor,
        Batches* batches, PresenceReporter* reporter, RequestRead request_read);

  size_t Handle(const engine::Event& event) override {
    if (event.kind == engine::EventKind::kProgress) copies_changed_ = true;
    claims_.Handle(event, turn_->boot_ns());
    return blocked_.Handle(event) + queued_.Handle(event) + streams_.Handle(event);
  }
  void Handle(const replica::ReadPermission& permission);

  // Returns the waiter if it is to have its first try at once, and otherwise null.
  const Waiter* Begin(Session* session, const Command* command, const commands::Blocking& blocking,
                      int64_t timeout_ms, commands::Args args, bool track);
  // For WAIT and WAITAOF, which take a slot and begin to wait when it is the first. Until then the
  // client's next commands may run. False: they should not, because too few nodes keep up.
  bool Begin(Session* session, const Command* command, commands::Args args, const CopiesWait& wait);
  // Answers those of them that have their copies. It comes after all other answers of a turn.
  void AnswerCopies() {
    if (!pipelined_.empty() || !for_copies_.empty()) ReviewCopies();
    cluster_.reset();
  }

  // Answers a client whose XREAD has already run in apply. False: it needs a try.
  bool AnswerIfRead(Session* session);
  // Comes before each try of a write. Returns the item with which it may join the replicated
  // queues, if any.
  std::optional<replica::WaitRequest> BeginTry(Session* session, commands::Args args);
  // To be said before what it has come to.
  static void TryTook(Session* session, int64_t ns) { session->waiter->ran_ns += ns; }
  // What a try has come to. True: the client goes on waiting, or has been answered, or is gone.
  // False: the wait is over, and the caller is to fill *slot with the reply.
  bool TryEnded(Session* session, replica::BatchOutcome outcome, std::string_view reply,
                ReplySlot* slot);
  // The same where it was a read with these arguments on that View.
  bool TryEnded(Session* session, const engine::View& view, commands::Args args,
                std::string_view reply, ReplySlot* slot);
  // The only end of a connected client's wait. `reply` is what the caller will put into the slot.
  ReplySlot End(Session* session, std::string_view reply);
  // Ends the session's wait, if it has one, as soon as it is certain that it has no effect.
  void Stop(Session* session, Waiter::End end) {
    if (session->waiter != nullptr) Stop(session->waiter.get(), end);
  }

  // Answers those whose time is over, or who have what they wait for.
  void EndOfTurn();
  // Those that are to be tried now, in their order.
  std::vector<Waiter*> TakeReady();
  int64_t next_deadline_ns() const;
  // That clients wait for.
  size_t keys() const { return blocked_.keys(); }
  size_t group_keys() const { return blocked_.group_keys(); }
  size_t timed() const { return deadlines_.size(); }

  // The client may not say any more what it waits with.
  void Refuse(Session* session, const Status& why);
  // CLIENT UNBLOCK was said of the session.
  void Unblock(Session* session);
  // Its client is gone.
  void Close(Session* session);

 private:
  struct PipelinedWait {
    ReplySlot slot;
    uint64_t logged_slots_end;  // of its session, when it arrived
    const Command* command;
    std::vector<std::string> args;
    CopiesWait wait;
    bool has_index = false;
  };

  Waiter* NewWaiter(Session* session, ReplySlot slot, const Command* command, commands::Args args,
                    int64_t timeout_ms);
  void AlignTimeout(Waiter* waiter, int64_t timeout_ms);
  bool MayRenew(const Waiter& waiter);
  void RenewWaits();
  // The node is known to be up to date for the waiters with a number below `end`.
  void RenewWaitsBefore(uint64_t end);
  // Has the command tried in the log, because the attempt to spare it that has failed.
  void TryAfterAll(Waiter* waiter);
  // The try of a waiter that is in no replicated queue has not ended the wait.
  void AwaitNextTry(Waiter* waiter, bool stale);
  // It is not served at once: from now on it counts as blocked.
  void CountAsBlocked(Session* session);
  // The same for a command that waits for keys, and whose try has given this reply.
  void Block(Waiter* waiter, std::string_view reply);
  void Answer(Session* session, std::string_view reply) {
    Answer(session, resp::Refusal::OfCode(reply), reply);
  }
  void Answer(Session* session, const resp::Refusal& refusal) {
    Answer(session, refusal, refusal.Reply());
  }
  void Answer(Session* session, const resp::Refusal& refusal, std::string_view reply);
  // Gives up the waiter's place, ahead of its client's next command.
  void LeaveLockQueue(const Waiter& waiter);
  // Ends the wait as soon as it is certain that the command has no effect.
  void Stop(Waiter* waiter, Waiter::End end);
  void EndDismissed(Waiter* waiter);
  // Closes the connection instead of answering.
  void Abandon(Session* session);
  void WakeClaimers();
  // These are in copies_waits.cc.
  const replica::ReplicaInfo& Cluster();
  void ReviewCopies();
  void ReviewPipelined(Session* session, std::deque<PipelinedWait>* waits);
  void Unlist(Waiter* waiter);
  void OnLeftQueue(Waiter* waiter, std::string_view reply);

  Server* const server_;
  const TurnClock* const turn_;
  LoopSessions* const sessions_;
  Executor* const executor_;
  Batches* const batches_;
  const RequestRead request_read_;
  BlockedClients blocked_;
  QueuedWaits queued_;
  StreamWaits streams_;
  PollShapes shapes_;
  ClaimTimers claims_;
  std::map<uint64_t, Waiter*> to_try_;      // by Waiter::number
  std::map<uint64_t, Waiter*> to_renew_;    // the same; they wait for the node to be up to date
  std::map<uint64_t, Waiter*> for_copies_;  // the same; they run WAIT or WAITAOF
  std::set<std::pair<int64_t, Waiter*>> deadlines_;
  // The read requests in flight for to_renew_: by ticket, the first number that each one does not
  // cover.
  std::map<uint64_t, uint64_t> renewal_reads_;
  uint64_t unasked_from_ = 0;  // the first number that none covers
  std::unordered_map<Session*, std::deque<PipelinedWait>> pipelined_;
  std::optional<replica::ReplicaInfo> cluster_;  // read at most once a turn for new commands
  bool copies_changed_ = false;
  uint64_t next_number_ = 1;
};

}  // namespace metastore::server
