#include "machine/shards/published.h"

#include <utility>

#include "base/check.h"

namespace metastore::shards {

std::shared_ptr<const ShardMap> Published::map() const {
  const MutexLock lock(mutex_);
  return map_;
}

engine::SlotStates::Pointer Published::states() const {
  const MutexLock lock(mutex_);
  return states_;
}

void Published::SetMap(std::shared_ptr<const ShardMap> map) {
  const MutexLock lock(mutex_);
  map_ = std::move(map);
  version_.fetch_add(1, std::memory_order_acq_rel);
  changed_.NotifyAll();
}

void Published::SetStates(engine::SlotStates::Pointer states) {
  const MutexLock lock(mutex_);
  states_ = std::move(states);
  version_.fetch_add(1, std::memory_order_acq_rel);
  changed_.NotifyAll();
}

bool Published::AwaitChange(uint64_t seen, std::chrono::milliseconds patience) const {
  const auto deadline = std::chrono::steady_clock::now() + patience;
  const MutexLock lock(mutex_);
  while (version() == seen && changed_.WaitUntil(mutex_, deadline)) {
  }
  return version() != seen;
}

void SetSlotStates(engine::Txn& txn, const SlotSet& slots, engine::SlotState state) {
  engine::DatabaseMap map = txn.databases();
  CHECK(map.slots != nullptr);
  map.slots = map.slots->With(slots, state);
  txn.SetDatabases(map);
  txn.events().SlotStatesChanged();
}

void AddHiddenCounts(engine::Txn& txn, const engine::KeyCounts& counts, int sign) {
  if (counts == engine::KeyCounts()) return;
  engine::DatabaseMap map = txn.databases();
  CHECK(map.slots != nullptr);
  const engine::KeyCounts& old = map.slots->hidden();
  map.slots =
      map.slots->WithHidden({old.keys + sign * counts.keys, old.expiring + sign * counts.expiring,
                             old.spread + sign * counts.spread, old.bytes + sign * counts.bytes});
  txn.SetDatabases(map);
}

}  // namespace metastore::shards
