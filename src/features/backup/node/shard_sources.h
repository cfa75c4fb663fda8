// ShardSources: sorts the paths of --from by shard, so that each shard gets a Catalog of its own.
//
// Shards that share a backup-dir have different cluster keys, as any two Raft groups do. A manifest
// says which shard a repository belongs to, and its history ID connects it with the repositories
// from before the group became a shard or was restored.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "features/backup/node/shard_set.h"

namespace metastore::backup {

struct ShardSources {
  // With `only`, the result has at most that shard.
  static Result<ShardSources> Find(const std::vector<std::string>& from,
                                   std::optional<shards::ShardId> only);

  bool has_several() const { return by_shard.size() > 1; }

  // What to open unless there are several shards. For other backups, these are the given paths.
  std::vector<std::string> paths;
  std::map<shards::ShardId, std::vector<std::string>> by_shard = {};
  std::optional<ShardSet> set = {};
  std::string ignored = {};  // for the operator, if some repositories belong to no shard
};

}  // namespace metastore::backup
