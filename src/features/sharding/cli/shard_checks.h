// The checks of `metaStore doctor` that concern shards.
#pragma once

#include <optional>
#include <vector>

#include "cli/doctor/checks.h"

namespace metastore::sharding {

// The field of INFO diagnosis that grows with each change of the shard map.
inline constexpr char kMapProgress[] = "shard_map_progress";

void SurveyShards(const doctor::Node& asked, std::vector<doctor::Node>* nodes);
// `members` are those of all shards, including the ones that were not examined.
void JudgeShards(const std::vector<doctor::Node>& members, std::vector<doctor::Verdict>* verdicts);

}  // namespace metastore::sharding
