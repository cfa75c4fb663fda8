// The checks of `metaStore doctor` that concern slots and shards.
#pragma once

#include <optional>
#include <vector>

#include "cli/doctor/checks.h"

namespace metastore::doctor {

// How one group presents its slots. Nothing without `cluster-enabled`.
std::optional<Verdict> JudgeSlots(const std::vector<Node>& examined);

// `members` are those of all shards, including the ones that were not examined.
std::vector<Verdict> JudgeShards(const std::vector<Node>& members);

}  // namespace metastore::doctor
