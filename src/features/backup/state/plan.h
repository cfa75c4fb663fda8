// Decides who owns each slot when some or all shards come back from earlier states.
//
// A shard claims the slots that it served, and those of a prepared move that its source released. A
// running shard's claim wins, because its state is current. Otherwise each slot needs exactly one
// claim: two or none mean that the states are from different sides of a move. A source
// that has kept the data of a released slot takes it back if no shard has a newer copy.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/status.h"
#include "features/backup/state/survey.h"
#include "machine/shards/recovery_requests.h"

namespace metastore::backup {

using Surveys = std::map<shards::ShardId, Survey>;

// Lost shards that a plan leaves as they are. They keep their slots until they are given up.
using LeftOut = std::set<shards::ShardId>;

struct AttachPlan {
  // Of each surveyed shard. The maps have the old cluster's name, and no secret.
  std::map<shards::ShardId, shards::Attachment> attachments;
  // Sentences for the operator: what will be done, and what needs consent.
  std::vector<std::string> notes;
  std::vector<std::string> losses;
};

// The newest of what the shards know about each other. `surveys` is not empty.
shards::ShardMap MergedMap(const Surveys& surveys);

// The shards that a backup covers and a restore needs. The others own no slots.
std::vector<shards::ShardId> ShardsWithData(const shards::ShardMap& map);

// At least one of the shards is detached. If all are, they form a cluster of their own.
Result<AttachPlan> PlanAttach(const Surveys& surveys, uint64_t raised_revision,
                              const LeftOut& left_out = {});

// The same for running shards that take the slots of a lost one, which has no survey.
Result<AttachPlan> PlanGiveUp(const Surveys& surveys, shards::ShardId lost,
                              uint64_t raised_revision, const LeftOut& left_out = {});
// Whether these states, restored together, would give each slot one owner that has its data.
Status CheckOneOwner(Surveys surveys);

}  // namespace metastore::backup
