// A removed shard takes no further part in what the shards share, although its nodes may still run.
#pragma once

#include "machine/shards/shard_map.h"

namespace metastore::shared_state {

inline bool IsRemoved(const shards::ShardMap& map, shards::ShardId shard) {
  const shards::Shard* const found = map.Find(shard);
  return found != nullptr && found->status == shards::ShardStatus::kRemoved;
}

// Whether no published message passes between the map's own shard and the others. It may be null.
inline bool IsCutOff(const shards::ShardMap* map) {
  return map != nullptr && (map->detached || IsRemoved(*map, map->own));
}

}  // namespace metastore::shared_state
