// ReadGate: lets a leader with a lease read without asking the raft role. The raft role publishes,
// and any thread asks.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "raft/types.h"
#include "replica/cluster_clock.h"

namespace metastore::replica {

class ReadGate {
 public:
  explicit ReadGate(const Clock* clock) : clock_(clock) {}

  // See DriverOutputs. `expiry_distance_ms` is the expiry clock minus the monotonic clock.
  void PublishCommit(raft::Index commit_index, int64_t expiry_distance_ms) {
    expiry_distance_ms_.store(expiry_distance_ms, std::memory_order_relaxed);
    commit_.store(commit_index, std::memory_order_release);
  }
  void PublishLease(int64_t until_ns) {
    lease_until_ns_.store(until_ns, std::memory_order_release);
  }

  // The index that a linearizable View must show. Without a lease only a quorum can name one.
  std::optional<raft::Index> ReadIndex() const {
    // The lease first: while it holds, no other node can have acknowledged anything that the
    // commit index read after it does not cover.
    const int64_t until_ns = lease_until_ns_.load(std::memory_order_acquire);
    const bool holds = until_ns == INT64_MAX || (until_ns > 0 && clock_->BootNs() < until_ns);
    if (!holds) return std::nullopt;
    return commit_.load(std::memory_order_acquire);
  }
  // See Replica::MayReadNow. `State` has the shown(), Show() and readable() of ApplyRole.
  template <class State>
  bool MayReadNow(State& state) const {
    const std::optional<raft::Index> index = ReadIndex();
    if (!index) return false;
    if (state.shown() < *index) state.Show();
    return state.readable() >= *index;
  }

  // An estimate of the expiry clock at that time of the monotonic clock.
  int64_t ExpiryClockMs(int64_t now_ns) const {
    return now_ns / 1'000'000 + expiry_distance_ms_.load(std::memory_order_relaxed);
  }
  // The time of a View that is taken now.
  int64_t ViewTimeMs() const {
    const int64_t estimate_ms = ExpiryClockMs(clock_->BootNs());
    return PreferOwnClock(clock_->WallMs(), estimate_ms);
  }

 private:
  const Clock* const clock_;
  std::atomic<int64_t> lease_until_ns_{0};
  std::atomic<raft::Index> commit_{0};
  std::atomic<int64_t> expiry_distance_ms_{0};
};

}  // namespace metastore::replica
