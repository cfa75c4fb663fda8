// The changes that the first shard makes to the directory: the list of shards and the orders. Each
// change raises ShardMap::directory_version, and a refusal changes nothing.
//
//   joining -> active <-> leaving -> removed            a joining shard may be removed directly
#pragma once

#include <cstdint>

#include "base/status.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

Status NotSharded();
Status Detached();

// Gives the shard an ID, and lists it as joining.
Result<shards::ShardId> AddShard(shards::Shard shard, shards::ShardMap* map);
Status ActivateShard(shards::ShardId id, shards::ShardMap* map);
Status AbandonShard(shards::ShardId id, shards::ShardMap* map);
// A member that comes back sees a higher incarnation of its shard, and detaches.
Status GiveUpShard(shards::ShardId id, shards::ShardMap* map);
// Also withdraws the orders that would bring it slots.
Status LetShardLeave(shards::ShardId id, shards::ShardMap* map);
// The shard's own log has shown it to be empty while it knew this version of the directory.
Status RemoveShard(shards::ShardId id, uint64_t confirmed_version, shards::ShardMap* map);

// The order replaces earlier ones for its slots.
Status AdmitOrder(const SlotSet& slots, shards::ShardId to, shards::ShardMap* map);
// Takes the ID of an order, or kAllOrders.
Status CancelOrders(uint64_t id, shards::ShardMap* map);
// Deletes the orders that have nothing left to move.
void PruneOrders(shards::ShardMap* map);

}  // namespace metastore::sharding
