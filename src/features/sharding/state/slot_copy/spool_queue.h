// SpoolQueue: hands the recorded writes of a move from apply to its sender, in memory. It is shared
// through engine::Interest. The sender empties it often and spills to a file, so that apply never
// waits for the disk. Any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"

namespace metastore::slot_copy {

// More than this breaks the spool, which aborts the move.
inline constexpr size_t kMaxQueuedBytes = 256 << 20;
inline constexpr std::string_view kQueueOverflow =
    "more than 256 MB were written to the slots before the move could take them up";

class SpoolQueue {
 public:
  struct Entry {
    uint64_t index = 0;  // in the log
    std::string steps;
  };

  // Forgets any earlier move.
  void Open(uint64_t move_id);
  // False if the queue is broken, and takes nothing more.
  bool Push(Entry entry);
  // Frees the entries. The first reason is kept.
  void Break(std::string_view reason);
  // The same, unless another move has opened the queue since.
  void Close(uint64_t move_id);

  // Removes the entries up to this index. An error means that writes are missing.
  Result<std::vector<Entry>> Take(uint64_t move_id, uint64_t last_index);

 private:
  void BreakLocked(std::string_view reason) REQUIRES(mutex_);

  Mutex mutex_;
  uint64_t move_id_ GUARDED_BY(mutex_) = 0;
  std::string failure_ GUARDED_BY(mutex_);
  std::deque<Entry> entries_ GUARDED_BY(mutex_);
  size_t bytes_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::slot_copy
