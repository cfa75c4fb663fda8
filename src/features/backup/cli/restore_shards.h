// `metaStore restore` and `metaStore check --from` for the backups of several shards.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "features/backup/cli/check_backup.h"
#include "features/backup/cli/restore.h"
#include "features/backup/node/shard_sources.h"

namespace metastore::backup {

// Rebuilds the shard `source.shard`, and returns the map of that state.
using RebuildShard =
    std::function<Result<std::optional<shards::ShardMap>>(const RestoreSource& source)>;

// Calls `rebuild` for each shard that the cluster had at `source.until`, until one fails.
Status RebuildEachShard(const ShardSources& sources, RestoreSource source,
                        const RebuildShard& rebuild);

// Restores each shard that the cluster had at that point into `directory`/shard-N. `peer_urls` is
// empty, or has one for each shard of `sources`. A failure removes all of them. Returns a report.
Result<std::string> RestoreShards(const ShardSources& sources, RestoreSource source,
                                  const std::string& directory,
                                  const std::vector<std::string>& peer_urls);

// CheckBackup for each shard. The archives of one `metaStore backup` must also give each slot one
// owner.
int CheckBackupsOfShards(CheckBackupOptions options, const replica::PrintLine& print,
                         const replica::PrintLine& progress);

}  // namespace metastore::backup
