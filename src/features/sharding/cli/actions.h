// The actions of `metaStore shard`. Each declares its flags, does its work and returns the exit
// code. None keeps any state outside the cluster, so each may be run again after a failure.
#pragma once

#include <functional>
#include <set>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"
#include "features/sharding/cli/cluster_links.h"

namespace metastore::cli {

extern const Subcommand kShard;
// Adds `link-secret` to `metaStore rotate`.
extern const Subcommand kRotateWithLinks;

int RunShardAdd(CommandLine* line);
int RunShardConvert(CommandLine* line);
int RunShardRebalance(CommandLine* line);
int RunShardRemove(CommandLine* line);
int RunShardMove(CommandLine* line);
int RunShardCancel(CommandLine* line);
int RunShardStatus(CommandLine* line);
int RunShardAttach(CommandLine* line);

// The parts that other actions use too.
Status AddShard(ClusterLinks* links, const client::Endpoint& group, bool is_dry_run);
Status Rebalance(ClusterLinks* links, bool is_dry_run);
// The other shards take its slots, with the data that they have of them.
Status GiveUpLostShard(const ClusterLinks& links, shards::ShardId lost,
                       std::set<shards::ShardId> left_out, bool is_dry_run);
void AddWithoutFlag(CommandLine* line, std::set<shards::ShardId>* left_out);

// After CommandLine::Parse: connects to the cluster, runs the action and reports its error.
int RunOnCluster(const CommandLine& line, const ServerFlags& server,
                 const std::function<Status(ClusterLinks*)>& action);

}  // namespace metastore::cli
