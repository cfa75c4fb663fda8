#include "server/node/queued_wait_ids.h"

#include <algorithm>
#include <utility>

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

void QueuedWaitIds::Rest(uint64_t id) {
  const MutexLock lock(mutex_);
  resting_.insert(id);
}

bool QueuedWaitIds::IsResting(uint64_t id) {
  const MutexLock lock(mutex_);
  return resting_.contains(id);
}

bool QueuedWaitIds::Renew(uint64_t id, uint64_t order, std::string variation) {
  const MutexLock lock(mutex_);
  if (resting_.erase(id) == 0) return false;
  replica::Renewal& renewal = renewals_[id];
  if (renewal.rank <= last_sent_serial_) ++unsent_renewals_;
  // Another loop may have read its order later than this one, and still have come first.
  last_order_ = std::max(last_order_, order);
  renewal = {id, last_order_, ++last_serial_, std::move(variation)};
  return true;
}

uint64_t QueuedWaitIds::CancelResting(uint64_t id) {
  const MutexLock lock(mutex_);
  if (resting_.erase(id) > 0) cancelled_.emplace(++last_serial_, id);
  return last_serial_;
}

void QueuedWaitIds::CloseResting(uint64_t id) {
  const MutexLock lock(mutex_);
  size_ -= resting_.erase(id);
}

QueuedWaitIds::Cancellations QueuedWaitIds::ForBatch(bool vouches) {
  const MutexLock lock(mutex_);
  if (vouches) {
    ++vouching_;
    for (const uint64_t id : resting_) cancelled_.emplace(++last_serial_, id);
    resting_.clear();
  }
  Cancellations cancellations;
  for (const auto& [serial, id] : cancelled_) {
    cancellations.ids.push_back(id);
    cancellations.last_serial = serial;
  }
  for (const auto& [id, renewal] : renewals_) {
    cancellations.renewals.push_back(renewal);
    cancellations.last_serial = std::max(cancellations.last_serial, renewal.rank);
  }
  std::ranges::sort(cancellations.renewals, {}, &replica::Renewal::rank);
  last_sent_serial_ = last_serial_;
  unsent_renewals_ = 0;
  return cancellations;
}

void QueuedWaitIds::OnApplied(uint64_t last_serial) {
  const MutexLock lock(mutex_);
  while (!cancelled_.empty() && cancelled_.begin()->first <= last_serial) {
    cancelled_.erase(cancelled_.begin());
    --size_;
  }
  std::erase_if(renewals_, [&](const auto& renewal) { return renewal.second.rank <= last_serial; });
}

}  // namespace metastore::server
