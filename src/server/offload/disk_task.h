// DiskTask: the way in which work leaves an I/O loop. The loop attempts a read with FromMemory, and
// hands it to a disk reader if that fails. Owning loop only.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "base/mutex.h"
#include "base/unwind.h"
#include "engine/core/view.h"
#include "engine/reads/disk_wait.h"

namespace metastore::replica {
class Replica;
}

namespace metastore::server {

class DiskReaders;

// No read has its data loaded more often than this. A client's read then takes the results of the
// last job. Where those cannot be used, the read waits on its I/O thread.
inline constexpr uint8_t kMaxColdStarts = 4;

// False: `read` was stopped, because it would have waited for the disk.
template <class Read>
bool FromMemory(const Read& read) {
  const engine::NoDiskWait no_wait;
  try {
    read();
  } catch (const unwind::WouldWait&) {
    return false;
  }
  return !no_wait.missed();
}

// The same for a read that has already been stopped `cold_starts` times.
template <class Read>
bool FromMemory(uint8_t cold_starts, const Read& read) {
  if (cold_starts < kMaxColdStarts) return FromMemory(read);
  read();
  return true;
}

// Lets other threads start an iteration of a loop. Both share it, because either may end first.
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

// What one loop needs to start a DiskTask.
struct DiskThreads {
  DiskReaders* readers;
  const replica::Replica* replica;
  std::shared_ptr<LoopBell> bell;
};

// Runs one function at a time on another thread, and then starts an iteration of the loop.
class DiskTask {
 public:
  enum class Pool : uint8_t { kReads, kLargeReads, kScripts };  // of DiskReaders

  // If this object is destroyed first, `work` either does not start or continues unobserved.
  void Start(const DiskThreads& threads, std::function<void()> work, Pool pool = Pool::kReads);
  bool running() const { return running_ != nullptr && running_->load(); }
  // Blocks while running() is true.
  void Finish() const {
    if (running_ != nullptr) running_->wait(true);
  }

  // For a read that must run on the loop, because it changes the loop's state or needs its View.
  // False: `read` was stopped. Call Load, and try again when running() is false.
  template <class Read>
  bool Try(const Read& read) {
    if (!FromMemory(cold_starts_, read)) return false;
    OnProgress();
    return true;
  }
  // `load` gets a new View and reads the same data, which brings that into the caches.
  void Load(const DiskThreads& threads, std::function<void(const engine::View&)> load);
  // The next Try reads other data than the previous one.
  void OnProgress() { cold_starts_ = 0; }

 private:
  // Shared with the other thread, which may outlive this object.
  std::shared_ptr<std::atomic<bool>> running_;
  uint8_t cold_starts_ = 0;
};

}  // namespace metastore::server
