// GroupCommit: decides whether the I/O loops submit their open batches now, or hold them so that
// more calls share one sync.
//
// A caller is a thread or task of a client that sends its next call when it has the last reply.
// Callers tend to fall into two groups, of which one waits while the other's batch is synced, so
// that each call pays for two syncs. To merge the groups, the node counts the callers: they are the
// most calls that were in batches at one time since the last release. It holds the open batches
// until about that many calls are in them. Connections and loops play no part in the count.
//
// Holding is wrong for requests that arrive independently, and for a client that needs longer than
// a sync to send its calls, because two groups then overlap its work with the disk's. The node
// therefore measures its writes per second in short windows, and now and then tries the other way
// for one window. It holds only if that is clearly faster, and stops at once if the callers do not
// come back in time. Each trial that changes nothing makes the pause before the next one longer.
//
// There is one for the node. Times are boot times in ns. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/mutex.h"
#include "base/published.h"

namespace metastore::server {

// Batches that take longer, or are larger, are never held. A hold lasts at most three batch times.
inline constexpr int64_t kMaxGatheredBatchNs = 50'000'000;
inline constexpr size_t kMaxGatheredBytes = 128 << 10;

class GroupCommit {
 public:
  struct Loop {
    std::function<void()> wake = [] {};  // makes the loop take a turn
    size_t held_calls = 0;               // only GroupCommit changes it
  };
  struct Answer {
    size_t calls;
    size_t writes;  // the other calls are reads that follow a write of their connection
    int64_t submitted_ns;
  };

  // For an open batch at the end of a turn. Returns when to ask again at the latest, or 0 if the
  // batch is to be submitted now.
  int64_t HoldUntil(Loop* loop, size_t calls, size_t bytes, int64_t now_ns);
  // Follows every submission, and wakes the other loops that hold a batch.
  void Submitted(Loop* loop, size_t calls, int64_t now_ns);
  // Before this time, such loops are about to submit, and the last should start the sync for all.
  int64_t release_end_ns() const { return release_end_ns_; }
  // `open_calls` are those in the loop's open batch.
  void Answered(const Loop& loop, const Answer& answer, size_t open_calls, int64_t now_ns);
  // Whether calls are likely to arrive while a batch is synced.
  bool expects_overlap() const { return has_overlapped_ || (holds_ && callers_ > 1); }
  bool holds() const { return holds_; }

 private:
  struct Window {
    int64_t start_ns = 0;
    size_t writes = 0;
    uint32_t overlaps = 0;  // answers at which other calls were waiting
    bool has_held = false;
  };

  void EndWindow(int64_t now_ns) REQUIRES(mutex_);
  int64_t WindowNs() const REQUIRES(mutex_);
  void Decide(bool holding_pays, int64_t now_ns) REQUIRES(mutex_);

  Mutex mutex_;  // the Published members change only under it too
  Published<size_t> callers_{0};
  size_t held_calls_ GUARDED_BY(mutex_) = 0;
  size_t calls_in_flight_ GUARDED_BY(mutex_) = 0;
  std::vector<Loop*> holders_ GUARDED_BY(mutex_);
  std::atomic<int64_t> release_end_ns_ = 0;  // 0 again when all holders have submitted
  int64_t held_since_ns_ GUARDED_BY(mutex_) = 0;
  int64_t answered_ns_ GUARDED_BY(mutex_) = 0;
  Published<bool> has_overlapped_{false};    // at that answer
  int64_t batch_ns_ GUARDED_BY(mutex_) = 0;  // from submission to answer, smoothed

  bool holding_pays_ GUARDED_BY(mutex_) = false;
  Published<bool> holds_{false};      // differs from holding_pays_ during a trial
  int trust_ GUARDED_BY(mutex_) = 0;  // rises when the callers come back in time, and falls if not
  Window window_ GUARDED_BY(mutex_);
  double usual_rate_ GUARDED_BY(mutex_) = 0;  // of the last window that was no trial
  int64_t decided_ns_ GUARDED_BY(mutex_) = 0;
  int64_t pause_ns_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
