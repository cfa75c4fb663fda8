// What monitoring says about a node's shard: its alarms, and its lines in INFO. All of it follows
// from the node's own state, so it needs neither a quorum nor the other shards. Any thread.
#pragma once

#include <string>
#include <vector>

#include "engine/core/view.h"
#include "replica/replica.h"
#include "sharding/report.h"

namespace metastore::server {

// A healthy move spends milliseconds between its freeze and its end.
inline constexpr int64_t kStuckMoveMs = 10'000;

// `report` is that of `view`.
void AddShardAlarms(const engine::View& view, const sharding::Report& report,
                    std::vector<replica::Alarm>* alarms);

// INFO shards.
std::vector<std::string> ShardInfoLines(const sharding::Report& report, bool by_tls);
// What `metaStore doctor` needs to find and compare the shards. Empty without a shard map.
std::vector<std::string> ShardDiagnosisLines(const engine::View& view);

// Null if the map lacks the node's own shard.
const sharding::ShardReport* OwnShard(const sharding::Report& report);
// Without those that were removed.
size_t CountShards(const sharding::Report& report);
// "host:port", or "-" if no leader is known.
std::string LeaderAddress(const sharding::ShardReport& shard, bool by_tls);

}  // namespace metastore::server
