// `metaStore shard status` prints a table of the shards, and their moves.
#include <fmt/format.h>

#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "base/text/operator_text.h"
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/order_watch.h"
#include "features/sharding/cli/requests.h"
#include "features/sharding/node/report.h"

namespace metastore::sharding {
namespace {

using shards::ShardId;

constexpr char kShardColumns[] = "{:<7}{:<9}{:>6}{:>12}{:>15}  {:<7}{}";

void PrintShard(const ClusterLinks& links, ShardId id, const Result<ShardState>& state) {
  const shards::Shard& shard = *links.map().Find(id);
  const std::vector<replica::TopologyNode>& nodes = shard.topology.nodes;
  const std::vector<client::Endpoint> members = links.EndpointsOf(id);
  const std::string up = fmt::format(
      "{}/{}", std::ranges::count(nodes, false, &replica::TopologyNode::down), nodes.size());
  cli::PrintLine(fmt::format(
      kShardColumns, id, NameOf(shard.status), links.map().SlotsOf(id).size(),
      state.ok() ? std::to_string(state->keys) : "?", state.ok() ? FormatSize(state->bytes) : "?",
      state.ok() && !nodes.empty() ? up : "?", members.empty() ? "?" : members.front().Name()));
}

void PrintMoves(ShardId id, const ShardState& state) {
  if (const auto& move = state.outgoing) {
    cli::PrintLine(fmt::format("Shard {} is moving slots {} ({}) to shard {}.", id, move->slots,
                               FormatSize(move->bytes), move->other_shard));
  }
  if (!state.last_error.empty()) {
    cli::PrintLine(fmt::format("The last move from shard {} failed: {}", id, state.last_error));
  }
}

Status ListShards(ClusterLinks* links) {
  std::map<ShardId, Result<ShardState>> states;
  for (const ShardId id : links->Shards()) {
    const Status refreshed = links->Refresh(id);
    states.emplace(id, refreshed.ok() ? FetchState(links, id) : refreshed);
  }
  cli::PrintLine(
      fmt::format(kShardColumns, "SHARD", "STATUS", "SLOTS", "KEYS", "DATA", "UP", "LEADER"));
  for (const auto& [id, state] : states) PrintShard(*links, id, state);
  Status failure;
  for (const auto& [id, state] : states) {
    if (state.ok()) PrintMoves(id, *state);
    if (failure.ok()) failure = state.status();
  }
  const size_t pending = PendingSlots(links->map()).size();
  if (pending > 0) cli::PrintLine(fmt::format("{} slots have yet to move.", pending));
  if (links->map().detached) cli::PrintLine("This shard is detached; run metaStore shard attach.");
  return failure.ok() ? CheckNoOpenGiveUp(links->map()) : failure;
}

}  // namespace

int RunShardStatus(cli::CommandLine* line) {
  const cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  return RunOnCluster(*line, server, ListShards);
}

}  // namespace metastore::sharding
