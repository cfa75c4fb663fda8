#include "features/sharding/state/slot_copy/spool_queue.h"

#include <utility>

#include "machine/shards/items.h"

namespace metastore::slot_copy {

void SpoolQueue::Open(uint64_t move_id) {
  const MutexLock lock(mutex_);
  move_id_ = move_id;
  failure_.clear();
  entries_.clear();
  bytes_ = 0;
}

bool SpoolQueue::Push(Entry entry) {
  const MutexLock lock(mutex_);
  if (bytes_ + entry.steps.size() > kMaxQueuedBytes) BreakLocked(kQueueOverflow);
  if (!failure_.empty()) return false;
  bytes_ += entry.steps.size();
  entries_.push_back(std::move(entry));
  return true;
}

void SpoolQueue::Break(std::string_view reason) {
  const MutexLock lock(mutex_);
  BreakLocked(reason);
}

void SpoolQueue::Close(uint64_t move_id) {
  const MutexLock lock(mutex_);
  if (move_id == move_id_) BreakLocked("the move has ended");
}

void SpoolQueue::BreakLocked(std::string_view reason) {
  if (failure_.empty()) failure_ = reason;
  entries_.clear();
  bytes_ = 0;
}

Result<std::vector<SpoolQueue::Entry>> SpoolQueue::Take(uint64_t move_id, uint64_t last_index) {
  const MutexLock lock(mutex_);
  if (move_id != move_id_) return shards::Refusal("this node did not begin the move");
  if (!failure_.empty()) return shards::Refusal(failure_);
  std::vector<Entry> taken;
  for (; !entries_.empty() && entries_.front().index <= last_index; entries_.pop_front()) {
    bytes_ -= entries_.front().steps.size();
    taken.push_back(std::move(entries_.front()));
  }
  return taken;
}

}  // namespace metastore::slot_copy
