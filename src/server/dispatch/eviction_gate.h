// Backpressure for maxmemory: holds writes back while they would run too far ahead of eviction.
// I/O role.
#pragma once

#include <cstdint>

#include "evict/node_state.h"

namespace metastore::server {

class EvictionGate {
 public:
  // `state` may be null.
  explicit EvictionGate(const evict::NodeState* state) : state_(state) {}

  bool out_of_memory() const { return state_ != nullptr && state_->out_of_memory; }

  // `inflight_bytes` are those of this loop's unanswered writes.
  bool HoldsWrites(uint64_t inflight_bytes, int64_t now_ns) {
    if (state_ == nullptr ||
        state_->used_bytes + static_cast<int64_t>(inflight_bytes) <= state_->ceiling_bytes) {
      holding_ = false;
      return false;
    }
    if (const uint64_t evicted = state_->evicted_keys; !holding_ || evicted != evicted_keys_) {
      holding_ = true;
      evicted_keys_ = evicted;
      progress_ns_ = now_ns;
    }
    // Without a quorum nothing is evicted, and the writes must get their errors.
    return now_ns - progress_ns_ < kMaxStallNs && Poll(now_ns);
  }
  // A client that has lowered the limit expects its next command to see the effect.
  bool HoldsAfterChange(int64_t waited_ms, int64_t now_ns) {
    return state_ != nullptr && state_->must_evict && waited_ms >= 0 &&
           waited_ms < kMaxChangeWaitMs && Poll(now_ns);
  }

  // Eviction sends no message to the loops, so a loop that holds clients back polls.
  int64_t deadline_ns(int64_t now_ns) const {
    return now_ns < poll_until_ns_ ? now_ns + kPollNs : INT64_MAX;
  }

 private:
  static constexpr int64_t kMaxStallNs = 1'000'000'000;
  static constexpr int64_t kMaxChangeWaitMs = 250;
  static constexpr int64_t kPollNs = 250'000;
  static constexpr int64_t kPollForNs = 20'000'000;

  bool Poll(int64_t now_ns) {
    poll_until_ns_ = now_ns + kPollForNs;
    return true;
  }

  const evict::NodeState* const state_;
  bool holding_ = false;
  uint64_t evicted_keys_ = 0;
  int64_t progress_ns_ = 0;
  int64_t poll_until_ns_ = 0;
};

}  // namespace metastore::server
