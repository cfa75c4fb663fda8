// OpenRequests: the requests of one kind that the io loops wait for, so that each gets exactly one
// answer in time even when the role that should give it is stuck on the disk. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "base/mutex.h"
#include "replica/replica.h"

namespace metastore::replica {

// Requests that timed out still occupy the stuck role's queue. At this many, new ones are refused.
inline constexpr size_t kMaxOverdueRequests = 4096;

class OpenRequests {
 public:
  struct Request {
    Lane lane = 0;
    uint64_t ticket = 0;
    int64_t began_ns = 0;
  };

  explicit OpenRequests(size_t max_overdue = kMaxOverdueRequests) : max_overdue_(max_overdue) {}

  // False: refuse the request.
  bool Open(const Request& request);
  // The real answer has come. False: drop it, the request has timed out.
  bool Close(Lane lane, uint64_t ticket);
  // Times out the requests that began at or before `began_ns`; the caller answers them.
  std::vector<Request> Expire(int64_t began_ns);

 private:
  const size_t max_overdue_;
  Mutex mutex_;
  std::deque<Request> requests_ GUARDED_BY(mutex_);  // oldest first
  size_t overdue_ GUARDED_BY(mutex_) = 0;            // at the front
};

// Tells a slow apply thread from a stuck one by the CPU time that it uses. A committed write keeps
// its reply until apply has computed nothing for a whole request timeout, so neither a long script
// nor the sync of its verdict times out the writes that wait for it.
class StallDetector {
 public:
  // Between two samples, apply must use this share of the time to count as computing.
  static constexpr int64_t kComputingPercent = 1;

  // `cpu_ns` is the thread's total CPU time, and `advances` any other evidence that it is not
  // stuck. Returns how long there has been neither.
  int64_t Sample(int64_t now_ns, int64_t cpu_ns, bool advances = false) {
    if (advances || sampled_ns_ == 0 ||
        (cpu_ns - cpu_ns_) * 100 >= (now_ns - sampled_ns_) * kComputingPercent) {
      computed_ns_ = now_ns;
    }
    sampled_ns_ = now_ns;
    cpu_ns_ = cpu_ns;
    return now_ns - computed_ns_;
  }

 private:
  int64_t sampled_ns_ = 0;
  int64_t cpu_ns_ = 0;
  int64_t computed_ns_ = 0;
};

}  // namespace metastore::replica
