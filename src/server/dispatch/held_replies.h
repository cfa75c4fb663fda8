// HeldReplies: clients whose output is kept back until the cluster has caught up with their last
// command: until the clients that it woke are served, or its subscription is counted. Holding the
// whole output keeps replies and pushes in order. SUBSCRIBE and related commands hold only their
// own reply and what follows it, with an empty slot before it, so their client's next commands can
// run. Holds have a deadline, because the command itself has succeeded. Owning loop only.
#pragma once

#include <cstdint>
#include <deque>
#include <unordered_map>

#include "replica/patience.h"
#include "server/session/loop_sessions.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

inline constexpr int64_t kMaxReportHoldNs = 1'000'000'000;
inline constexpr int64_t kMaxRoundHoldNs = 3'000'000'000;

class HeldReplies {
 public:
  HeldReplies(const replica::Replica* replica, const TurnClock* turn, LoopSessions* sessions)
      : replica_(replica), turn_(turn), sessions_(sessions) {}

  // Until the rounds that began up to `index` have ended.
  void AwaitRounds(Session* session, uint64_t index);
  // Until the loop's report of this number has been answered.
  void AwaitReport(Session* session, uint64_t report);
  // The same for the replies after that slot, whose own reply is dropped. A report that
  // follows the client's commands in the log marks a place among them, and so has no deadline.
  void AwaitReport(Session* session, ReplySlot slot, uint64_t report, bool follows_log);
  // Fills the slots that wait for the reports up to this one.
  void OnReached(uint64_t report);
  void Close(Session* session);

  // Releases the clients whose conditions hold. The others get no further command taken, so that a
  // pipeline cannot extend its hold forever.
  void EndOfTurn(uint64_t oldest_round, uint64_t answered_report);

 private:
  struct Held {
    uint64_t round = 0;
    uint64_t report = 0;
    int64_t deadline_ns = 0;
  };
  struct Gate {
    Session* session;
    ReplySlot slot;
    uint64_t report;
    int64_t deadline_ns;
  };
  Held& Begin(Session* session, int64_t at_most_ns);
  void Open(Gate& gate);

  const replica::Replica* const replica_;
  const TurnClock* const turn_;
  LoopSessions* const sessions_;
  std::unordered_map<Session*, Held> holds_;
  std::deque<Gate> gates_;  // in the order of their reports
};

}  // namespace metastore::server
