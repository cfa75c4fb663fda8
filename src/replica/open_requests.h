// OpenRequests: the requests of one kind that the io loops wait for, so that each gets exactly one
// answer in time even when the role that should give it is stuck on the disk. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "base/mutex.h"
#include "replica/state/replica.h"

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

  // False: refuse the request.
  bool Open(const Request& request);
  // The real answer has come. False: drop it, the request has timed out.
  bool Close(Lane lane, uint64_t ticket);
  // Times out the requests that began at or before `began_ns`; the caller answers them.
  std::vector<Request> Expire(int64_t began_ns);

 private:
  Mutex mutex_;
  std::deque<Request> requests_ GUARDED_BY(mutex_);  // oldest first
  size_t overdue_ GUARDED_BY(mutex_) = 0;            // at the front
};

}  // namespace metastore::replica
