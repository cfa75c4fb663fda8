#include "machine/spool_queue.h"

#include <utility>

#include "base/queue_bytes.h"

namespace metastore::replica {
namespace {

bool Fits(size_t bytes, size_t copied_bytes = 0) {
  return bytes <= kMaxQueuedBytes && bytes + copied_bytes <= NodeMemoryBytes() / 8;
}

}  // namespace

// While a string grows, its old contents exist twice.
bool ReserveSteps(size_t bytes, std::string* steps) {
  if (!Fits(steps->size() + bytes, steps->size())) return false;
  steps->reserve(steps->size() + bytes);
  return true;
}

void SpoolQueue::Open(uint64_t id) {
  const MutexLock lock(mutex_);
  id_ = id;
  failure_.clear();
  entries_.clear();
  pushed_bytes_ = bytes_ = 0;
}

bool SpoolQueue::Push(uint64_t id, Entry entry) {
  const MutexLock lock(mutex_);
  if (id != id_) return false;
  if (!Fits(bytes_ + entry.steps.size())) BreakLocked(kQueueOverflow);
  if (!failure_.empty()) return false;
  bytes_ += entry.steps.size();
  pushed_bytes_ += entry.steps.size();
  entries_.push_back(std::move(entry));
  return true;
}

void SpoolQueue::Break(std::string_view reason) {
  const MutexLock lock(mutex_);
  BreakLocked(reason);
}

void SpoolQueue::Close(uint64_t id, std::string_view reason) {
  const MutexLock lock(mutex_);
  if (id == id_) BreakLocked(reason);
}

void SpoolQueue::BreakLocked(std::string_view reason) {
  // No reader can then take itself for complete.
  if (failure_.empty()) ++pushed_bytes_;
  if (failure_.empty()) failure_ = reason;
  entries_.clear();
  bytes_ = 0;
}

Result<std::vector<SpoolQueue::Entry>> SpoolQueue::Take(uint64_t id, uint64_t last_index) {
  const MutexLock lock(mutex_);
  if (id != id_) return Status(Code::kReply, "this node did not record these writes");
  if (!failure_.empty()) return Status(Code::kReply, failure_);
  std::vector<Entry> taken;
  for (; !entries_.empty() && entries_.front().index <= last_index; entries_.pop_front()) {
    bytes_ -= entries_.front().steps.size();
    taken.push_back(std::move(entries_.front()));
  }
  return taken;
}

}  // namespace metastore::replica
