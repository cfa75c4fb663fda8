// StreamKey: the change stream's key, which is exempt from routing, for threads that must not read
// the state. It is shared through engine::Interest. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "base/mutex.h"

namespace metastore::routing {

class StreamKey {
 public:
  // Grows with each change.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  std::string Get() const {
    const MutexLock lock(mutex_);
    return key_;
  }
  void Set(const std::string& key) {
    const MutexLock lock(mutex_);
    key_ = key;
    version_.fetch_add(1, std::memory_order_acq_rel);
  }

 private:
  mutable Mutex mutex_;
  std::string key_ GUARDED_BY(mutex_);
  std::atomic<uint64_t> version_{0};
};

}  // namespace metastore::routing
