#include "server/node/cluster_view.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "config/config.h"
#include "machine/shards/published.h"
#include "server/node/server.h"

namespace metastore::server {
namespace {

// Tools expect the epochs of masters to differ, and to grow with each failover and move.
uint64_t ConfigEpoch(shards::ShardId shard, uint64_t topology_epoch, uint64_t slot_epoch) {
  return (topology_epoch + slot_epoch) * shards::kMaxShards + shard;
}

// A shard whose leader has not announced an address is led by another member in the clients' eyes.
// Any member serves the shard's slots.
const NodeView& ChooseMaster(const ClusterView& group) {
  if (const NodeView* leader = group.Find(group.leader)) return *leader;
  const auto running = std::ranges::find(group.nodes, false, &NodeView::down);
  return running != group.nodes.end() ? *running : group.nodes.front();
}

std::vector<SlotRange> RangesOf(const shards::ShardMap& map, shards::ShardId shard) {
  std::vector<SlotRange> ranges;
  for (const shards::OwnedRange& owned : map.owners) {
    if (owned.owner.shard != shard) continue;
    if (!ranges.empty() && ranges.back().last + 1 == owned.first) {
      ranges.back().last = owned.last;
    } else {
      ranges.push_back({owned.first, owned.last});
    }
  }
  return ranges;
}

ClusterView ViewOtherShard(const replica::Topology& topology, bool by_tls) {
  ClusterView group;
  group.epoch = topology.epoch;
  group.leader = topology.leader;
  for (const replica::TopologyNode& told : topology.nodes) {
    group.nodes.push_back(ViewNode(told, by_tls));
  }
  return group;
}

// The map that a cluster with one shard would have.
shards::ShardMap MapOfOneShard(Server& server) {
  shards::ShardMap map;
  map.shards.emplace_back().name = NodeName(server.cluster_id, raft::kNoNode, 0);
  return map;
}

}  // namespace

ClusterView ViewForClients(Server& server, const replica::ReplicaInfo& info, bool by_tls) {
  const shards::Published& published = shards::PublishedOf(server.replica().interest());
  if (const std::shared_ptr<const shards::ShardMap> map = published.map()) {
    return ViewShards(info, *map, by_tls);
  }
  if (published.states() != nullptr) return ViewShards(info, MapOfOneShard(server), by_tls);
  return ViewCluster(info, SlotsModeOf(*server.config().settings()), by_tls);
}

ClusterView ViewShards(const replica::ReplicaInfo& info, const shards::ShardMap& map, bool by_tls) {
  const uint64_t slot_epoch = map.HighestEpoch();
  ClusterView view;
  view.leader = info.cluster->topology.leader;
  view.epoch = ConfigEpoch(map.own, info.cluster->topology.epoch, slot_epoch);
  for (const shards::Shard& shard : map.shards) {
    const bool is_own = shard.id == map.own;
    const std::vector<SlotRange> slots = RangesOf(map, shard.id);
    if (shard.status == shards::ShardStatus::kRemoved && !is_own && slots.empty()) continue;
    ClusterView group = is_own ? ViewCluster(info, SlotsMode::kLeader, by_tls)
                               : ViewOtherShard(shard.topology, by_tls);
    if (group.nodes.empty()) continue;
    const std::string master = ChooseMaster(group).name;
    for (NodeView& node : group.nodes) {
      node.replica = node.name != master;
      node.master = node.replica ? master : "";
      node.slots = node.replica ? std::vector<SlotRange>() : slots;
      node.shard = shard.name;
      node.in_other_shard = !is_own;
      node.epoch = ConfigEpoch(shard.id, group.epoch, slot_epoch);
      view.nodes.push_back(std::move(node));
    }
  }
  return view;
}

}  // namespace metastore::server
