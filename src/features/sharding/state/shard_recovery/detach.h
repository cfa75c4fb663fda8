// Detaching: a shard whose state may be out of date stops serving and talks to no other shard. Its
// slots become kUnverified and their keys hidden, until `metaStore shard attach` has found out
// which of them it still owns. Open moves stay as they are, as evidence.
#pragma once

#include "base/algorithms/slot_set.h"
#include "engine/core/slot_states.h"
#include "engine/core/txn.h"
#include "machine/shards/shard_map.h"
#include "raft/types.h"

namespace metastore::sharding {

// Does nothing unless the group is a shard. Apply role.
void Detach(engine::Txn& txn, raft::Term term);

// Whether another shard's map shows that a restored copy has taken the place of `own`'s shard. That
// shard must then detach instead of merging the map.
bool IsReplaced(const shards::ShardMap& own, const shards::ShardMap& other);

// Whether the map gives the shard a slot that it lacks, or gives away one that it serves. Only a
// shard whose state went back in time can learn either from others.
bool Contradicts(const shards::ShardMap& map, const engine::SlotStates& states);
// Whether the merge has changed the entry of a slot that the shard owned. Only its own log does
// that, so the slot has left, and perhaps returned, in a time that the shard has forgotten.
bool HasForgottenMove(const shards::ShardMap& before, const shards::ShardMap& merged,
                      const engine::SlotStates& states);
// Whether `other` names another owner for a slot of `own`'s shard at the same epoch. No merge
// resolves that.
bool Contests(const shards::ShardMap& other, const shards::ShardMap& own);

// The counts of the keys in these slots, without the change stream. It reads each key's record.
engine::KeyCounts CountKeys(const engine::View& view, const SlotSet& slots);

}  // namespace metastore::sharding
