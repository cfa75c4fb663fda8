// The changes that the first shard makes to the directory: the list of shards and the orders. Each
// change raises ShardMap::directory_version, and a refusal changes nothing.
//
//   joining -> active <-> leaving -> removed            a joining shard may be removed directly
#pragma once

#include <cstdint>

#include "base/status.h"
#include "machine/shards/shard_map.h"

namespace metastore::shards {

Status NotSharded();
Status Detached();

// Gives the shard an ID, and lists it as joining.
Result<ShardId> AddShard(Shard shard, ShardMap* map);
Status ActivateShard(ShardId id, ShardMap* map);
Status AbandonShard(ShardId id, ShardMap* map);
// A member that comes back sees a higher incarnation of its shard, and detaches.
Status GiveUpShard(ShardId id, ShardMap* map);
// Also withdraws the orders that would bring it slots.
Status LetShardLeave(ShardId id, ShardMap* map);
// The shard's own log has shown it to be empty while it knew this version of the directory.
Status RemoveShard(ShardId id, uint64_t confirmed_version, ShardMap* map);

// The order replaces earlier ones for its slots.
Status AdmitOrder(const SlotSet& slots, ShardId to, ShardMap* map);
// Takes the ID of an order, or kAllOrders.
Status CancelOrders(uint64_t id, ShardMap* map);
// Deletes the orders that have nothing left to move.
void PruneOrders(ShardMap* map);

}  // namespace metastore::shards
