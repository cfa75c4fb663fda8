// SlowDiskWatch: tells a leader that its own disk, not the majority's, sets the cluster's latency.
//
// A leader writes one entry at a time, so it holds everybody up from the moment the others have
// committed an entry until its own write ends. Only that lag counts: equally slow disks cause no
// transfer of leadership. Raft role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace metastore::replica {

class SlowDiskWatch {
 public:
  // A write is slow if it lags this long, and at least twice what the others needed.
  static constexpr int64_t kMinLagNs = 3'000'000;
  // The disk is slow when slow writes outnumber the others by this many and have cost this much.
  static constexpr int kSlowWrites = 8;
  static constexpr int64_t kLostNs = 1'000'000'000;

  void OnWriteBegan(int64_t now_ns) {
    began_ns_ = now_ns;
    committed_ns_.reset();
  }
  // The write is still in flight, and the others have committed all of it.
  void OnOvertaken(int64_t now_ns) {
    if (!committed_ns_) committed_ns_ = now_ns;
  }
  void OnWriteEnded(int64_t now_ns) {
    const int64_t lag_ns = LagNs(now_ns);
    if (lag_ns > 0) {
      ++slow_writes_;
      lost_ns_ += lag_ns;
    } else if (slow_writes_ > 0 && --slow_writes_ == 0) {
      lost_ns_ = 0;
    }
    OnWriteBegan(now_ns);
  }

  // Also true when the write in flight alone lags by `hung_ns`.
  bool IsSlow(int64_t now_ns, int64_t hung_ns) const {
    return (slow_writes_ >= kSlowWrites && lost_ns_ >= kLostNs) || LagNs(now_ns) >= hung_ns;
  }
  void Reset(int64_t now_ns) {
    OnWriteBegan(now_ns);
    slow_writes_ = 0;
    lost_ns_ = 0;
  }

 private:
  // 0 unless the write is slow.
  int64_t LagNs(int64_t now_ns) const {
    if (!committed_ns_) return 0;
    const int64_t lag_ns = now_ns - *committed_ns_;
    return lag_ns >= std::max(kMinLagNs, 2 * (*committed_ns_ - began_ns_)) ? lag_ns : 0;
  }

  int64_t began_ns_ = 0;
  std::optional<int64_t> committed_ns_;
  int slow_writes_ = 0;
  int64_t lost_ns_ = 0;
};

}  // namespace metastore::replica
