// Backpressure from background work: holds writes back while they would run too far ahead of
// maxmemory, and while the scheduler throttles them. Held writes have no timeout. I/O role.
#pragma once

#include <array>
#include <cstdint>

#include "machine/space_limit.h"
#include "replica/jobs/board.h"
#include "replica/patience.h"

namespace metastore::server {

class WriteGate {
 public:
  // Without `jobs`, only maxmemory holds writes back. Without `replica`, the cluster is nearby.
  explicit WriteGate(const replica::SpaceLimit* state, const replica::jobs::Board* jobs = nullptr,
                     const replica::Replica* replica = nullptr)
      : state_(state), jobs_(jobs), replica_(replica) {}

  bool out_of_memory() const { return state_->out_of_memory; }
  // The same, unless apply could make space by deleting what has expired.
  bool IsOutOfMemory(const engine::View& view) const {
    return out_of_memory() && !state_->CanMakeSpace(view);
  }

  // `inflight_bytes` are those of this loop's unanswered writes.
  bool HoldsWrites(uint64_t inflight_bytes, int64_t now_ns) {
    if (jobs_ != nullptr && now_ns < jobs_->hold_writes_until_ns) return Poll(now_ns);
    const bool is_over =
        state_->used_bytes + static_cast<int64_t>(inflight_bytes) > state_->ceiling_bytes;
    return Holds(is_over, &of_all_, now_ns);
  }
  // The same for a database's own limit, with the unanswered writes to that database.
  bool HoldsWritesTo(int db, uint64_t inflight_bytes, int64_t now_ns) {
    if ((state_->evicting_databases >> db & 1) == 0) return false;
    const auto index = static_cast<size_t>(db);
    const bool is_over = static_cast<int64_t>(inflight_bytes) > state_->room_bytes[index];
    return Holds(is_over, &of_databases_[index], now_ns);
  }
  // A client that has lowered the limit expects its next command to see the effect.
  bool HoldsAfterChange(int64_t waited_ms, int64_t now_ns) {
    return state_->must_shrink && waited_ms >= 0 &&
           waited_ms < kMaxChangeWaitMs + RoundsNs() / 1'000'000 && Poll(now_ns);
  }

  // Background work sends no message to the loops, so a loop that holds clients back polls.
  int64_t deadline_ns(int64_t now_ns) const {
    return now_ns < poll_until_ns_ ? now_ns + kPollNs : INT64_MAX;
  }

 private:
  static constexpr int64_t kMaxStallNs = 1'000'000'000;
  static constexpr int64_t kMaxChangeWaitMs = 250;
  static constexpr int64_t kPollNs = 250'000;
  static constexpr int64_t kPollForNs = 20'000'000;

  struct Hold {
    bool is_on = false;
    uint64_t progress = 0;
    int64_t progress_ns = 0;
  };

  bool Holds(bool is_over, Hold* hold, int64_t now_ns) {
    if (!is_over) return hold->is_on = false;
    if (const uint64_t progress = state_->progress(); !hold->is_on || progress != hold->progress)
      *hold = {true, progress, now_ns};
    // Without a quorum nothing is deleted, and the writes must get their errors.
    return now_ns - hold->progress_ns < kMaxStallNs + RoundsNs() && Poll(now_ns);
  }
  int64_t RoundsNs() const { return replica_ == nullptr ? 0 : replica::PatienceNs(*replica_, 0); }
  bool Poll(int64_t now_ns) {
    poll_until_ns_ = now_ns + kPollForNs;
    return true;
  }

  const replica::SpaceLimit* const state_;
  const replica::jobs::Board* const jobs_;
  const replica::Replica* const replica_;
  Hold of_all_;
  std::array<Hold, engine::kDatabases> of_databases_;
  int64_t poll_until_ns_ = 0;
};

}  // namespace metastore::server
