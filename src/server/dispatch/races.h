// Races: gives the clients of all nodes a share of the updates to a watched key. A transaction that
// has already lost is answered without a round trip, so that its client can try again sooner. One
// that would win yields for a moment to a node that is first in line (machine/contention.h).
// Owning loop only.
#pragma once

#include <cstdint>
#include <set>

#include "machine/contention.h"
#include "replica/replica.h"
#include "server/dispatch/batches.h"
#include "server/session/event_listener.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

// Time for another attempt through a follower: this many commit latencies, and the client's own.
inline constexpr int64_t kRoundsPerAttempt = 6;
inline constexpr int64_t kClientTimePerAttemptNs = 5'000'000;

class Races : public EventListener {
 public:
  // The pointers outlive the object.
  Races(replica::Replica* replica, const TurnClock* turn, Batches* batches)
      : replica_(replica),
        turn_(turn),
        batches_(batches),
        contention_(replica->interest().Shared<replica::Contention>()) {}

  // For the EXEC of a transaction that writes and has watched keys.
  enum class Verdict : uint8_t { kSubmit, kYield, kLost };
  Verdict Judge(Session* session);
  // Whether the cause of kYield may still hold.
  bool Yields(const Session& session) const {
    return turn_->boot_ns() < session.transaction->yield.until_ns &&
           session.transaction->yield.changes == changes_;
  }
  // Tells all nodes that the session's watched keys have changed too early for it. A leader does
  // so only while others have lost too, because its clients need no help.
  void ReportLoss(const Session& session);

  size_t Handle(const engine::Event& event) override {
    changes_ += event.kind == engine::EventKind::kProgress ? 1 : 0;
    return 0;
  }
  void EndOfTurn() {
    if (!deadlines_.empty())
      deadlines_.erase(deadlines_.begin(), deadlines_.upper_bound(turn_->boot_ns()));
  }
  int64_t next_deadline_ns() const { return deadlines_.empty() ? INT64_MAX : *deadlines_.begin(); }

 private:
  replica::Replica* const replica_;
  const TurnClock* const turn_;
  Batches* const batches_;
  const replica::Contention& contention_;
  uint64_t changes_ = 0;
  std::set<int64_t> deadlines_;
};

}  // namespace metastore::server
