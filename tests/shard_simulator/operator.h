// What an operator does to a World: the requests that `metaStore shard` sends, and faults.
#pragma once

#include <cstdint>

#include "base/algorithms/slot_set.h"
#include "machine/shards/move_records.h"
#include "tests/shard_simulator/world.h"

namespace metastore::sharding {

// Makes the groups the shards of one cluster, whose first shard has all slots.
bool JoinShards(World* world);
// From a task. The order may or may not have been admitted.
void Order(World* world, const SlotSet& slots, shards::ShardId to);
// From a task. Strikes one node or several, at a moment that is often a step of a move.
void InjectFault(World* world);

// No order is pending, no move is open, no remains are left, and all nodes know the same owners.
bool IsSettled(World* world);
// The sum over all shards.
shards::MoveHistory CountMoves(World* world);

}  // namespace metastore::sharding
