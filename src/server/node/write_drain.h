// WriteDrain: lets CLIENT PAUSE wait for the writes that the I/O loops have taken before it.
// Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/mutex.h"

namespace metastore::server {

class WriteDrain {
 public:
  // False: a write has timed out, and may still take effect.
  using Done = std::function<void(bool is_certain)>;

  // Calls `done` when so many loops have called Drained for this request. The caller wakes them.
  void Request(size_t loops, Done done) {
    const MutexLock lock(mutex_);
    open_.emplace(++last_request_, Open{loops, std::move(done)});
  }
  // A loop that reads this number also sees the pause that came before that request.
  uint64_t last_request() const { return last_request_.load(std::memory_order_acquire); }
  // A loop has dealt with the requests after `previous`, up to `last`.
  void Drained(uint64_t previous, uint64_t last, bool is_certain) {
    const MutexLock lock(mutex_);
    for (uint64_t request = previous + 1; request <= last; ++request) {
      Open& open = open_.at(request);
      open.is_certain = open.is_certain && is_certain;
      if (--open.loops > 0) continue;
      open.done(open.is_certain);
      open_.erase(request);
    }
  }

 private:
  struct Open {
    size_t loops;
    Done done;
    bool is_certain = true;
  };

  Mutex mutex_;
  std::atomic<uint64_t> last_request_ = 0;
  std::map<uint64_t, Open> open_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
