// Waits while the cluster carries out its orders, and shows the progress. The moves do not depend
// on it.
#pragma once

#include <cstdint>
#include <vector>

#include "features/sharding/cli/cluster_links.h"

namespace metastore::sharding {

// The watch fails after this many aborted moves without a successful one.
inline constexpr uint64_t kMaxAbortsInARow = 10;

// Those of the slots that the map's orders have yet to move.
SlotSet PendingSlots(const shards::ShardMap& map, const SlotSet& slots = SlotSet::All());

// Fails if a shard that was given up still has slots, which no order can move.
Status CheckNoOpenGiveUp(const shards::ShardMap& map);

// Returns when no order for these slots is left and no shard that took part has an open move.
// `bytes` has the size of each slot, for the progress bar.
Status WatchOrders(ClusterLinks* links, const std::vector<uint64_t>& bytes, const SlotSet& slots);

}  // namespace metastore::sharding
