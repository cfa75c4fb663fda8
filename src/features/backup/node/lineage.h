// Chooses among the clusters in a backup-dir. A restored cluster writes next to the one that it
// came from, and the two need no choice by the operator if one began after the other had ended.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/text/operator_text.h"
#include "features/backup/node/repository.h"

namespace metastore::backup {

// The repositories of each cluster key.
using Clusters = std::map<std::string, std::vector<Repository>>;

// The key of the cluster that holds `point`, or of the latest one if there is no point. Returns
// nothing if the clusters are unrelated, ran at the same time, or share that log position.
std::optional<std::string> ChooseInLineage(const Clusters& clusters,
                                           const std::optional<LogPoint>& point);

}  // namespace metastore::backup
