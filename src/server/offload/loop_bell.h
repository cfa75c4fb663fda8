// LoopBell: lets other threads start an iteration of an I/O loop. The loop and their work share it,
// because either may end first.
#pragma once

#include <atomic>
#include <functional>
#include <utility>

#include "base/mutex.h"

namespace metastore::server {

class LoopBell {
 public:
  // Null disconnects the bell. The previous function is not running when this returns.
  void Connect(std::function<void()> wake) {
    const MutexLock lock(mutex_);
    wake_ = std::move(wake);
  }
  // Any thread, after it has published its result.
  void Ring() {
    if (rung_.exchange(true)) return;
    const MutexLock lock(mutex_);
    if (wake_) wake_();
  }
  // The loop, when it has been woken and before any of its parts looks for results.
  void Reset() { rung_.exchange(false); }

 private:
  std::atomic<bool> rung_ = false;
  Mutex mutex_;
  std::function<void()> wake_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
