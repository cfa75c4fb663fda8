// SHARD, with which operators and `metaStore shard` manage shards, and SHARDLINK, with which shards
// talk to each other.
#pragma once

#include <span>

#include "base/algorithms/slot_set.h"
#include "commands/core/command_spec.h"

namespace metastore::sharding {

std::span<const commands::CommandSpec> ShardCommands();

// Takes pairs of first and last slot.
Result<SlotSet> ParseSlotRanges(commands::Args args);

}  // namespace metastore::sharding
