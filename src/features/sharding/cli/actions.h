// The actions of `metaStore shard`. Each declares its flags, does its work and returns the exit
// code. None keeps any state outside the cluster, so each may be run again after a failure.
#pragma once

#include <functional>
#include <set>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"
#include "features/sharding/cli/cluster_links.h"

namespace metastore::sharding {

extern const cli::Subcommand kShard;
// Adds `link-secret` to `metaStore rotate`.
extern const cli::Subcommand kRotateWithLinks;

int RunShardAdd(cli::CommandLine* line);
int RunShardConvert(cli::CommandLine* line);
int RunShardRebalance(cli::CommandLine* line);
int RunShardRemove(cli::CommandLine* line);
int RunShardMove(cli::CommandLine* line);
int RunShardCancel(cli::CommandLine* line);
int RunShardStatus(cli::CommandLine* line);
int RunShardAttach(cli::CommandLine* line);

// The parts that other actions use too.
Status AddGroupAsShard(ClusterLinks* links, const client::Endpoint& group, bool is_dry_run);
Status Rebalance(ClusterLinks* links, bool is_dry_run);
// The other shards take its slots, with the data that they have of them.
Status GiveUpLostShard(const ClusterLinks& links, shards::ShardId lost,
                       std::set<shards::ShardId> left_out, bool is_dry_run);
void AddWithoutFlag(cli::CommandLine* line, std::set<shards::ShardId>* left_out);

// After CommandLine::Parse: connects to the cluster, runs the action and reports its error.
int RunOnCluster(const cli::CommandLine& line, const cli::ServerFlags& server,
                 const std::function<Status(ClusterLinks*)>& action);

}  // namespace metastore::sharding
