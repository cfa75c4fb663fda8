// What an operator does to a World: the requests that `metaStore shard` sends, and faults.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/algorithms/slot_set.h"
#include "features/sharding/node/port.h"
#include "machine/shards/move_records.h"
#include "tests/shard_simulator/world.h"

namespace metastore::sharding {

using PortWork = std::function<Result<std::string>(Port&)>;

// From a task. Runs the work on some member of the shard, and may outlive the wait for it.
Result<std::string> RunOn(World* world, shards::ShardId shard, const PortWork& work);
// From a task. Puts a request of directory_requests.h into the shard's log.
Result<std::string> Request(World* world, shards::ShardId shard, const std::string& request);

// Makes the groups the shards of one cluster, whose first shard has all slots.
bool JoinShards(World* world);
// From a task. The order may or may not have been admitted.
void Order(World* world, const SlotSet& slots, shards::ShardId to);
// From a task. Orders a random range to a random shard.
void OrderSomeMove(World* world);
// From a task. Waits up to a second for a random shard to reach a random step of a move, and
// returns that shard.
shards::ShardId AwaitStep(World* world);
// From a task. Strikes one node or several, at a moment that is often a step of a move.
void InjectFault(World* world);

// No order is pending, no move is open, no remains are left, and all nodes know the same owners.
bool IsSettled(World* world);
// Every slot has one owner, whose counts and records are in order.
void CheckShards(World* world);
// The sum over all shards.
shards::MoveHistory CountMoves(World* world);

}  // namespace metastore::sharding
