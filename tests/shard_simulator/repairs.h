// The operator's tools for a shard that has lost its state. They use the server's planner and its
// steps, in the order of features/sharding/cli/attach.cc. A run may fail at any step.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "features/backup/state/plan.h"
#include "tests/shard_simulator/world.h"

namespace metastore::sharding {

// Gives every member of the stopped shard the longest log of the image, and then the entry with
// which `metaStore restore` detaches it. `taken_ms` is the wall time of the image.
void Restore(World* world, shards::ShardId shard, const ShardImage& image, int64_t taken_ms);

// From a task. With `lost`, this is `shard remove --accept-loss`, and otherwise `shard attach
// --accept-loss` for the shards that are detached. `on_survey` sees what the plan is made from.
Status Repair(World* world, std::optional<shards::ShardId> lost,
              const std::function<void(const backup::Surveys&)>& on_survey);

}  // namespace metastore::sharding
