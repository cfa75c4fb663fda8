// Pace: how fast the cluster currently is, as this node has measured it, and what follows from that
// for timeouts and admission. Slowness causes waiting: a request fails only when nothing has
// advanced for a whole request timeout. Raft role.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

namespace metastore::replica {

class Pace {
 public:
  // A failover with one split vote takes about this many rounds.
  static constexpr int64_t kSlackRounds = 10;
  // Longer syncs and round trips are faults, which must not postpone the errors.
  static constexpr int64_t kMaxSyncNs = 4'000'000'000;
  static constexpr int64_t kMaxRoundTripNs = 2'000'000'000;
  // The window holds what the cluster delivers in this time and three rounds.
  static constexpr int64_t kQueueNs = 500'000'000;

  explicit Pace(int64_t request_timeout_ns, int64_t cut_off_timeout_ns = INT64_MAX)
      : request_timeout_ns_(request_timeout_ns),
        cut_off_timeout_ns_(std::min(cut_off_timeout_ns, request_timeout_ns)) {}

  void OnSync(int64_t took_ns, int64_t now_ns) {
    syncs_ns_[syncs_++ % kSyncs] = std::min(took_ns, kMaxSyncNs);
    synced_ns_ = now_ns;
  }
  // The second longest of this node's last syncs, so that a single hang does not count.
  int64_t SyncNs() const { return SortedSyncsNs()[syncs_ > 2 ? 1 : 0]; }
  int64_t MedianSyncNs() const { return SortedSyncsNs()[kSyncs / 2]; }
  int64_t synced_ns() const { return synced_ns_; }  // when the last one ended
  // A round is the longest round trip to a member and the longest sync of any.
  void set_round_ns(int64_t ns) { round_ns_ = ns; }
  int64_t round_ns() const { return round_ns_; }
  int64_t slack_ns() const { return kSlackRounds * round_ns_; }

  void OnProgress(int64_t now_ns) { progress_ns_ = now_ns; }
  int64_t progress_ns() const { return progress_ns_; }
  // Without a majority there is no failover to wait for, and the error should reach a client
  // before its library times out and silently repeats the command.
  void set_cut_off(bool is_cut_off) { is_cut_off_ = is_cut_off; }
  int64_t TimeoutNs() const {
    const bool is_short = is_cut_off_ && cut_off_timeout_ns_ < request_timeout_ns_;
    return is_short ? cut_off_timeout_ns_ + 3 * round_ns_ : request_timeout_ns_ + slack_ns();
  }
  // Requests that began by this time have timed out.
  int64_t TimedOutNs(int64_t now_ns) const {
    const int64_t began_ns = now_ns - TimeoutNs();
    return progress_ns_ <= began_ns ? began_ns : INT64_MIN;
  }
  // The same for their deadlines.
  int64_t OverdueNs(int64_t now_ns) const {
    const int64_t began_ns = TimedOutNs(now_ns);
    return began_ns == INT64_MIN ? began_ns : began_ns + request_timeout_ns_;
  }

  // This node's batches of that size were applied.
  void OnDelivered(size_t bytes) { delivered_bytes_ += bytes; }
  // What was delivered in the current period or the last. More in flight would only queue.
  size_t DeliveredBytes(int64_t now_ns) {
    if (now_ns - period_began_ns_ >= kQueueNs + 3 * round_ns_) {
      period_began_ns_ = now_ns;
      delivered_before_ = std::exchange(delivered_bytes_, 0);
    }
    return std::max(delivered_bytes_, delivered_before_);
  }

 private:
  static constexpr size_t kSyncs = 8;

  std::array<int64_t, kSyncs> SortedSyncsNs() const {
    std::array<int64_t, kSyncs> sorted = syncs_ns_;
    std::ranges::sort(sorted, std::greater());
    return sorted;
  }

  const int64_t request_timeout_ns_;
  const int64_t cut_off_timeout_ns_;
  bool is_cut_off_ = false;
  std::array<int64_t, kSyncs> syncs_ns_ = {};
  size_t syncs_ = 0;
  int64_t synced_ns_ = 0;
  int64_t round_ns_ = 0;
  int64_t progress_ns_ = 0;
  int64_t period_began_ns_ = 0;
  size_t delivered_bytes_ = 0;
  size_t delivered_before_ = 0;
};

}  // namespace metastore::replica
