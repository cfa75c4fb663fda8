// SpoolQueue: hands recorded writes from apply to the thread that sends them, in memory, for a slot
// move or for standbys. That thread empties it often into a WriteBacklog, so that apply never waits
// for the disk. Each recording has an ID. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"

namespace metastore::replica {

// More than this, or than an eighth of the node's memory, breaks the recording.
inline constexpr size_t kMaxQueuedBytes = 256 << 20;
inline constexpr std::string_view kQueueOverflow =
    "more than 256 MB, or too much for this node's memory, was written before it could be sent";

// Adds capacity for `bytes` to the steps that an entry has recorded. False: they are too many.
[[nodiscard]] bool ReserveSteps(size_t bytes, std::string* steps);

class SpoolQueue {
 public:
  struct Entry {
    uint64_t index = 0;  // in the log
    std::string steps;
  };

  // Forgets any earlier recording.
  void Open(uint64_t id);
  // False if the recording has ended or is broken, and takes nothing more.
  bool Push(uint64_t id, Entry entry);
  // Frees the entries. The first reason is kept.
  void Break(std::string_view reason);
  // The same, unless another recording has opened the queue since.
  void Close(uint64_t id, std::string_view reason = "the recording has ended");
  uint64_t pushed_bytes() const { return pushed_bytes_; }
  // Removes the entries up to this index. An error means that writes are missing.
  Result<std::vector<Entry>> Take(uint64_t id, uint64_t last_index);

 private:
  void BreakLocked(std::string_view reason) REQUIRES(mutex_);

  Mutex mutex_;
  uint64_t id_ GUARDED_BY(mutex_) = 0;
  std::string failure_ GUARDED_BY(mutex_);
  std::deque<Entry> entries_ GUARDED_BY(mutex_);
  size_t bytes_ GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> pushed_bytes_{0};
};

}  // namespace metastore::replica
