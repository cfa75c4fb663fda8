// A removed shard takes no further part in what the shards share, although its nodes may still run.
#pragma once

#include "machine/shards/shard_map.h"

namespace metastore::shards {

inline bool IsRemoved(const ShardMap& map, ShardId shard) {
  const Shard* const found = map.Find(shard);
  return found != nullptr && found->status == ShardStatus::kRemoved;
}

// Whether no published message passes between the map's own shard and the others. It may be null.
inline bool IsCutOff(const ShardMap* map) {
  return map != nullptr && (map->detached || IsRemoved(*map, map->own));
}

}  // namespace metastore::shards
