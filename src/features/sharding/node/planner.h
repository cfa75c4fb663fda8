// Plans which slots to move so that the shards hold about the same amount of data.
//
// A slot weighs its bytes plus a little, so that empty slots are spread by their number. A shard
// gives away its highest slots, which keeps the ranges few.
#pragma once

#include <cstdint>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

// Shards that are all this close to an equal share count as balanced.
inline constexpr int64_t kBalancePercent = 2;

struct Transfer {
  shards::ShardId from = 0;
  shards::ShardId to = 0;
  SlotSet slots;
  uint64_t bytes = 0;
};

enum class PlanGoal : uint8_t {
  kDrain,    // only empties the shards that are not active
  kBalance,  // also evens out the others
};

// `bytes` has an element for each slot. The transfers are sorted by source and target.
std::vector<Transfer> PlanTransfers(const shards::ShardMap& map, const std::vector<uint64_t>& bytes,
                                    PlanGoal goal);

}  // namespace metastore::sharding
