// `metaStore backup` for a sharded cluster: downloads an archive of each shard into a directory,
// and writes their manifest (features/backup/node/shard_set.h). No slot changes its owner between
// the checkpoints.
#pragma once

#include <string>

#include "client/endpoint.h"
#include "features/backup/node/manifest.h"

namespace metastore::backup {

// Both are false for a detached shard, which has no others.
bool IsOfAttachedShard(const Manifest& manifest);
bool IsInShardedCluster(const client::Endpoint& endpoint);

// The directory must be absent, empty, or hold an earlier such backup, which a failure leaves
// intact. Returns a report.
Result<std::string> DownloadShards(const client::Endpoint& endpoint, const std::string& directory);

}  // namespace metastore::backup
