#include "replica/cluster_clock.h"

#include <algorithm>
#include <cstdlib>

#include "raft/quorum.h"

namespace metastore::replica {
namespace {

constexpr int64_t kMaxWallMs = int64_t{1} << 47;
// Makes every distance positive, so that 0 can stand for a missing sample.
constexpr int64_t kBiasMs = int64_t{1} << 50;

}  // namespace

void ClusterClock::OnSample(raft::NodeId node, int64_t wall_ms, int64_t boot_ms) {
  const int64_t distance_ms = std::clamp<int64_t>(wall_ms, 0, kMaxWallMs) - boot_ms;
  if (node == self_) {
    own_distance_ms_ = distance_ms;
  } else {
    peers_[node] = {distance_ms, boot_ms};
  }
}

std::optional<int64_t> ClusterClock::MajorityBound(const raft::Membership& membership,
                                                   int64_t sign) const {
  const uint64_t bound = raft::QuorumValue(membership, [&](raft::NodeId id) -> uint64_t {
    if (id == self_) return kBiasMs + sign * own_distance_ms_;
    const auto peer = peers_.find(id);
    return peer == peers_.end() ? 0 : kBiasMs + sign * peer->second.distance_ms;
  });
  if (bound == 0 || membership.voters.empty()) return std::nullopt;
  return sign * (static_cast<int64_t>(bound) - kBiasMs);
}

void ClusterClock::Update(const raft::Membership& membership, int64_t boot_ms,
                          int64_t logged_wall_ms) {
  std::erase_if(peers_, [boot_ms](const auto& peer) {
    return boot_ms - peer.second.taken_ms > kMaxClockSampleAgeMs;
  });
  // If only a minority is wrong, the true time lies between these two.
  const std::optional<int64_t> low = MajorityBound(membership, 1);
  const std::optional<int64_t> high = MajorityBound(membership, -1);
  if (!low || !high) {
    stepped_since_ms_.reset();
    return;
  }
  if (own_distance_ms_ <= *low + kClockToleranceMs &&
      own_distance_ms_ >= *high - kClockToleranceMs) {
    Follow(own_distance_ms_, boot_ms);
  } else if (distance_ms_ && (confirmed_ || !guessed_without_log_)) {
    Follow(std::clamp(*distance_ms_, *low, *high), boot_ms);
  } else {
    // The earlier clock expires nothing too soon, unless it is so far behind that its correction
    // would. The log shows that; an empty log has no keys that the later clock could expire.
    const bool plausible = logged_wall_ms > 0 && boot_ms + *low + kClockSettleMs >= logged_wall_ms;
    distance_ms_ = plausible ? *low : *high;
    guessed_without_log_ = logged_wall_ms == 0;
  }
  confirmed_ = confirmed_ || *high - *low <= kClockToleranceMs;
}

void ClusterClock::Follow(int64_t distance_ms, int64_t boot_ms) {
  if (confirmed_ && std::abs(distance_ms - *distance_ms_) > kClockToleranceMs) {
    if (!stepped_since_ms_) stepped_since_ms_ = boot_ms;
    if (boot_ms - *stepped_since_ms_ < kClockSettleMs) return;
  }
  stepped_since_ms_.reset();
  distance_ms_ = distance_ms;
}

int64_t ClusterClock::WallMs(int64_t boot_ms) const {
  return boot_ms + PreferOwnClock(own_distance_ms_, *distance_ms_);
}

}  // namespace metastore::replica
