// The checks of `metaStore doctor` that concern shards.
#pragma once

#include <optional>
#include <vector>

#include "cli/doctor/checks.h"

namespace metastore::doctor {

// The field of INFO diagnosis that grows with each change of the shard map.
inline constexpr char kMapProgress[] = "shard_map_progress";

void SurveyShards(const Node& asked, std::vector<Node>* nodes);
// `members` are those of all shards, including the ones that were not examined.
void JudgeShards(const std::vector<Node>& members, std::vector<Verdict>* verdicts);

}  // namespace metastore::doctor
