// Throttle: how long writers pause so that one job can catch up.
//
// Writers are slowed and never stopped, because the backlog may not be theirs: keys that were
// written all day can expire at once. Each cycle holds writes for a while and then admits them. The
// hold doubles while the backlog grows beyond its limit, and fades once it shrinks.
#pragma once

#include <algorithm>
#include <cstdint>

#include "machine/job.h"

namespace metastore::replica::jobs {

inline constexpr int64_t kMinHoldNs = 10'000'000;
inline constexpr int64_t kMaxHoldNs = 1'000'000'000;
// Writes are admitted for at least this long between two holds.
inline constexpr int64_t kAdmitNs = 20'000'000;
// Holding writes does not help a job that has made no progress for this long: there is no quorum,
// or the leader does not run it.
inline constexpr int64_t kMaxStallNs = 5'000'000'000;

class Throttle {
 public:
  // Called once in each cycle. Returns the hold for the next one.
  int64_t NextHoldNs(const Backlog& backlog, uint64_t limit, int64_t now_ns) {
    const bool progressed = backlog.progress != last_.progress;
    if (progressed || backlog.size == 0) progress_ns_ = now_ns;
    if (backlog.suspended || now_ns - progress_ns_ >= kMaxStallNs) {
      hold_ns_ = 0;
    } else if (backlog.size <= limit) {
      hold_ns_ /= 2;
    } else if (!progressed) {
      return hold_ns_;  // a step is in flight, so the trend is not known yet
    } else if (backlog.size > last_.size) {
      hold_ns_ = std::clamp(2 * hold_ns_, kMinHoldNs, kMaxHoldNs);
    } else {
      hold_ns_ -= hold_ns_ / kFadeDivisor;
    }
    if (hold_ns_ < kMinHoldNs) hold_ns_ = 0;
    last_ = backlog;
    return hold_ns_;
  }

 private:
  static constexpr int64_t kFadeDivisor = 8;

  Backlog last_;
  int64_t progress_ns_ = 0;
  int64_t hold_ns_ = 0;
};

}  // namespace metastore::replica::jobs
