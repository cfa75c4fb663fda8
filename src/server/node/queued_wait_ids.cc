#include "server/node/queued_wait_ids.h"

namespace metastore::server {

uint64_t QueuedWaitIds::Open() {
  if (++size_ <= kMaxQueuedWaitIds) return ++last_id_;
  --size_;
  return 0;
}

uint64_t QueuedWaitIds::Cancel(uint64_t id) {
  const MutexLock lock(mutex_);
  cancelled_.emplace(++last_serial_, id);
  return last_serial_;
}

void QueuedWaitIds::CancelEarly(uint64_t id) {
  if (id == 0) return;
  ++size_;
  Cancel(id);
}

QueuedWaitIds::Cancellations QueuedWaitIds::ForBatch(bool vouches) {
  const MutexLock lock(mutex_);
  if (vouches) ++vouching_;
  Cancellations cancellations;
  for (const auto& [serial, id] : cancelled_) {
    cancellations.ids.push_back(id);
    cancellations.last_serial = serial;
  }
  return cancellations;
}

void QueuedWaitIds::OnApplied(uint64_t last_serial) {
  const MutexLock lock(mutex_);
  while (!cancelled_.empty() && cancelled_.begin()->first <= last_serial) {
    cancelled_.erase(cancelled_.begin());
    --size_;
  }
}

}  // namespace metastore::server
