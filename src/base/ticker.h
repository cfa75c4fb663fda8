// Ticker: a thread that calls a function at an interval, from construction until destruction. It is
// for a node's own upkeep; nothing that is replicated or simulated may depend on it.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "base/os/thread.h"

namespace metastore {

class Ticker {
 public:
  Ticker(const char* thread_name, std::chrono::milliseconds interval, std::function<void()> tick)
      : thread_([this, thread_name, interval, tick = std::move(tick)] {
          os::NameThread(thread_name);
          while (Sleep(interval)) tick();
        }) {}
  // Waits for a call that is in progress.
  ~Ticker() {
    {
      const MutexLock lock(mutex_);
      stopping_ = true;
    }
    stopped_.NotifyOne();
    thread_.Join();
  }
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

 private:
  // False if the ticker is being destroyed.
  bool Sleep(std::chrono::milliseconds interval) {
    const auto deadline = std::chrono::steady_clock::now() + interval;
    const MutexLock lock(mutex_);
    while (!stopping_ && stopped_.WaitUntil(mutex_, deadline)) {
    }
    return !stopping_;
  }

  Mutex mutex_;
  CondVar stopped_;
  bool stopping_ GUARDED_BY(mutex_) = false;
  os::Thread thread_;
};

}  // namespace metastore
