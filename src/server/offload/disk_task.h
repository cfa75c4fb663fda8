// The means by which an I/O loop reads the state outside of clients' read commands. It attempts the
// read with FromMemory, and hands it to a disk reader if that fails. Owning loop only.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "engine/core/view.h"
#include "engine/reads/disk_wait.h"
#include "server/offload/loop_bell.h"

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
  } catch (const engine::WouldWait&) {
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

// What one loop needs to start a DiskTask.
struct DiskThreads {
  DiskReaders* readers;
  const replica::Replica* replica;
  std::shared_ptr<LoopBell> bell;
};

// Runs one function at a time on a disk reader, and then starts an iteration of the loop.
class DiskTask {
 public:
  // If this object is destroyed first, `work` either does not start or continues unobserved.
  void Start(const DiskThreads& threads, std::function<void()> work);
  bool running() const { return running_ != nullptr && running_->load(); }
  // Blocks while running() is true.
  void Finish() const {
    if (running_ != nullptr) running_->wait(true);
  }

 private:
  // Shared with the reader, which may outlive this object.
  std::shared_ptr<std::atomic<bool>> running_;
};

// For a read that must run on the loop, because it changes the loop's state or needs its View.
class CacheLoader {
 public:
  using Load = std::function<void(const engine::View&)>;

  // False: `read` was stopped. Call Start, and try again when loading() is false.
  template <class Read>
  bool Try(const Read& read) {
    if (!FromMemory(cold_starts_, read)) return false;
    OnProgress();
    return true;
  }
  // `load` gets a new View and reads the same data, which brings that into the caches.
  void Start(const DiskThreads& threads, Load load);
  bool loading() const { return task_.running(); }
  // The next Try reads other data than the previous one.
  void OnProgress() { cold_starts_ = 0; }

 private:
  DiskTask task_;
  uint8_t cold_starts_ = 0;
};

}  // namespace metastore::server
