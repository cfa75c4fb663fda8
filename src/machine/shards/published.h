// Published: the shard map and the slot states that this node has applied, for threads that must
// not read the state. It is shared through engine::Interest. Any thread.
//
// A new map appears before the Views that show it, and new states after them. A slot that a View no
// longer serves therefore has its new owner here already.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>

#include "base/mutex.h"
#include "engine/core/events.h"
#include "engine/core/slot_states.h"
#include "machine/shards/shard_map.h"

namespace metastore::shards {

class Published {
 public:
  // Grows with each change, so that a reader can keep its copies.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  // Null before the second shard. The own shard's topology may be out of date.
  std::shared_ptr<const ShardMap> map() const;
  // Null without `cluster-strict`.
  engine::SlotStates::Pointer states() const;
  // Blocks until the version is not `seen`. False: it still is.
  bool AwaitChange(uint64_t seen, std::chrono::milliseconds patience) const;

  // Apply role.
  void SetMap(std::shared_ptr<const ShardMap> map);
  void SetStates(engine::SlotStates::Pointer states);

 private:
  mutable Mutex mutex_;
  mutable CondVar changed_;
  std::shared_ptr<const ShardMap> map_ GUARDED_BY(mutex_);
  engine::SlotStates::Pointer states_ GUARDED_BY(mutex_);
  std::atomic<uint64_t> version_{1};
};

inline const Published& PublishedOf(const engine::Interest& interest) {
  return interest.Shared<Published>();
}

// Changes the states of slots, and tells the node's clients with the commit.
void SetSlotStates(engine::Txn& txn, const SlotSet& slots, engine::SlotState state);
// Adds `sign` times the counts to those of the hidden slots.
void AddHiddenCounts(engine::Txn& txn, const engine::KeyCounts& counts, int sign = 1);

}  // namespace metastore::shards
