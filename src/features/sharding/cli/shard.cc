// `metaStore shard` and the list of its actions. A new one adds a row to kShardActions.
#include <fmt/format.h>

#include <cstdio>
#include <string>

#include "cli/subcommands/table.h"
#include "features/sharding/cli/actions.h"

namespace metastore::sharding {
namespace {

constexpr cli::Subcommand kShardActions[] = {
    {"add", "makes an empty group a shard without slots",
     "Usage: metaStore shard add NEW_HOST:PORT --url HOST:PORT [options]\n\n"
     "Makes the empty group of NEW_HOST:PORT a shard. Its users are replaced by the cluster's.\n",
     RunShardAdd},
    {"convert", "turns a cluster of one group into several shards",
     "Usage: metaStore shard convert NEW_HOST:PORT... --url HOST:PORT [options]\n\n"
     "Checks that the applications are ready, turns on cluster-strict, adds each empty group as a\n"
     "shard and rebalances. No node restarts. If this command is stopped, run it again.\n",
     RunShardConvert},
    {"rebalance", "moves slots until the shards hold about the same amount of data",
     "Usage: metaStore shard rebalance --url HOST:PORT [options]\n\n"
     "Moves slots until the shards hold about the same amount of data. The moves continue if\n"
     "this command is stopped; run it again to wait for them.\n",
     RunShardRebalance},
    {"remove", "moves a shard's slots to the others, and removes it",
     "Usage: metaStore shard remove SHARD --url HOST:PORT [options]\n\n"
     "Moves a shard's slots to the others, and removes it. SHARD is its number, or a member's\n"
     "HOST:PORT. If this command is stopped, run it again to finish. With --accept-loss it gives\n"
     "up a shard whose members are all gone, and the others take its slots without the data.\n",
     RunShardRemove},
    {"move", "moves the given slots to a shard",
     "Usage: metaStore shard move SLOTS --to SHARD --url HOST:PORT [options]\n\n"
     "Moves slots, such as 0-99,200, to a shard.\n",
     RunShardMove},
    {"cancel", "stops moving slots, and keeps a shard that is being removed",
     "Usage: metaStore shard cancel --url HOST:PORT [options]\n\n"
     "Cancels all pending moves of slots. Shards that were being removed become active again.\n",
     RunShardCancel},
    {"status", "lists the shards and their moves",
     "Usage: metaStore shard status --url HOST:PORT [options]\n\n"
     "Lists the shards and their moves. The exit code is 1 if a shard cannot be reached.\n",
     RunShardStatus},
    {"attach", "lets restored shards serve again",
     "Usage: metaStore shard attach HOST:PORT... [--url HOST:PORT] [options]\n\n"
     "Lets shards serve again after metaStore restore or new-cluster. Give one client address of\n"
     "each restored shard. Without --url they form a new cluster. With --url they replace their\n"
     "old members in that cluster, all of whose other shards must be running.\n"
     "Shards that are attached already learn each other's current addresses.\n",
     RunShardAttach},
};

std::string ListOfShardActions() {
  std::string text = "Actions:\n";
  for (const cli::Subcommand& action : kShardActions) {
    text += fmt::format("  {:11}{}\n", action.name, action.summary);
  }
  return text + "\nmetaStore shard ACTION --help lists an action's options.\n";
}

int RunShard(cli::CommandLine* line) {
  const cli::Arguments& args = line->args();
  for (const cli::Subcommand& action : kShardActions) {
    if (args.empty() || args[0] != action.name) continue;
    // The output is followed live, also through a pipe.
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    cli::CommandLine rest("shard " + args[0], action.usage,
                          cli::Arguments(args.begin() + 1, args.end()));
    return action.run(&rest);
  }
  if (const auto exit_code = line->Parse(ListOfShardActions())) return *exit_code;
  return line->Refuse("give an action, such as status");
}

}  // namespace

int RunOnCluster(const cli::CommandLine& line, const cli::ServerFlags& server,
                 const std::function<Status(ClusterLinks*)>& action) {
  const Result<client::Endpoint> endpoint = server.ResolveOrLocal();
  if (!endpoint.ok()) return line.Refuse(endpoint.status().message());
  Result<ClusterLinks> links = ClusterLinks::Open(*endpoint);
  return line.Finish(links.ok() ? action(&*links) : links.status());
}

const cli::Subcommand kShard = {"shard", "adds, rebalances and removes shards",
                                "Usage: metaStore shard ACTION [options]\n", RunShard};

}  // namespace metastore::sharding
