// ClusterClock: the wall clock time that a majority of the voters supports.
//
// Each clock is kept as its distance from this node's monotonic clock, so a sample stays usable as
// it ages and time keeps running while the clocks disagree. Raft role.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>

#include "raft/types.h"

namespace metastore::replica {

// Clocks this close count as equal.
inline constexpr int64_t kClockToleranceMs = 100;
// A larger step is followed only after it has lasted this long, which exceeds two reports.
inline constexpr int64_t kClockSettleMs = 2500;
inline constexpr int64_t kMaxClockSampleAgeMs = 10'000;

// An estimate carries the error of reading two clocks one after the other, so the node's own clock
// is the better one wherever they agree.
inline int64_t PreferOwnClock(int64_t own_ms, int64_t estimate_ms) {
  return std::abs(own_ms - estimate_ms) <= kClockToleranceMs ? own_ms : estimate_ms;
}

class ClusterClock {
 public:
  explicit ClusterClock(raft::NodeId self) : self_(self) {}

  // The wall clock of `node`, which may be this node, showed `wall_ms` at `boot_ms`.
  void OnSample(raft::NodeId node, int64_t wall_ms, int64_t boot_ms);
  // Weighs the samples. `logged_wall_ms`, the time of the last entry or 0, breaks a tie at start.
  void Update(const raft::Membership& membership, int64_t boot_ms, int64_t logged_wall_ms);

  // False until a majority has been sampled.
  bool known() const { return distance_ms_.has_value(); }
  // Requires known().
  int64_t WallMs(int64_t boot_ms) const;

 private:
  struct Sample {
    int64_t distance_ms = 0;
    int64_t taken_ms = 0;
  };

  // The largest value of sign * distance that a majority reaches.
  std::optional<int64_t> MajorityBound(const raft::Membership& membership, int64_t sign) const;
  void Follow(int64_t distance_ms, int64_t boot_ms);

  const raft::NodeId self_;
  int64_t own_distance_ms_ = 0;
  std::map<raft::NodeId, Sample> peers_;
  std::optional<int64_t> distance_ms_;
  bool confirmed_ = false;  // a majority has agreed at least once
  bool guessed_without_log_ = false;
  std::optional<int64_t> stepped_since_ms_;
};

}  // namespace metastore::replica
