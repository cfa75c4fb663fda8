#include "server/node/topology.h"

#include <openssl/sha.h>

#include <array>

#include "base/text/encodings.h"
#include "config/settings.h"
#include "machine/membership_change.h"
#include "raft/membership.h"

namespace metastore::server {
namespace {

using replica::TopologyNode;

uint16_t PeerPort(const raft::Membership& membership, raft::NodeId id) {
  const raft::Peer* peer = raft::FindPeer(membership, id);
  std::string host;
  uint16_t port = 0;
  return peer != nullptr && replica::SplitUrl(peer->url, &host, &port) ? port : 0;
}

void SpreadSlots(const raft::Membership& membership, SlotsMode mode, ClusterView* view) {
  std::vector<NodeView*> owners;
  for (NodeView& node : view->nodes) {
    const bool owns =
        mode == SlotsMode::kLeader ? node.id == view->leader : raft::IsVoter(membership, node.id);
    node.replica = !owns;
    if (owns && !node.down) owners.push_back(&node);
  }
  const int count = static_cast<int>(owners.size());
  for (int i = 0; i < count; ++i) owners[static_cast<size_t>(i)]->slots = {EvenSlots(i, count)};
}

// A master with its replicas is a shard to clients, and the shard has the master's name.
void NameMasters(ClusterView* view) {
  const NodeView* leader = view->Find(view->leader);
  for (NodeView& node : view->nodes) {
    if (node.replica && leader != nullptr && leader != &node) node.master = leader->name;
    node.shard = node.master.empty() ? node.name : node.master;
  }
}

}  // namespace

const NodeView* ClusterView::Find(raft::NodeId id) const {
  for (const NodeView& node : nodes) {
    if (node.id == id && !node.in_other_shard) return &node;
  }
  return nullptr;
}

const NodeView* ClusterView::FindName(std::string_view name) const {
  for (const NodeView& node : nodes) {
    if (node.name == name) return &node;
  }
  return nullptr;
}

const replica::PeerInfo* FindPeer(const replica::ReplicaInfo& info, raft::NodeId id) {
  for (const replica::PeerInfo& peer : info.peers) {
    if (peer.id == id) return &peer;
  }
  return nullptr;
}

SlotsMode SlotsModeOf(const Settings& settings) {
  return settings.cluster_slots == "even" ? SlotsMode::kEven : SlotsMode::kLeader;
}

NodeView ViewNode(const TopologyNode& told, bool by_tls) {
  NodeView node;
  node.id = told.id;
  node.name = told.name;
  node.host = told.host;
  node.port = told.PortFor(by_tls);
  node.plain_port = told.port;
  node.tls_port = told.tls_port;
  node.down = told.down;
  return node;
}

ClusterView ViewCluster(const replica::ReplicaInfo& info, SlotsMode mode, bool by_tls) {
  const replica::Topology& topology = info.cluster->topology;
  ClusterView view;
  view.epoch = topology.epoch;
  view.leader = topology.leader;
  for (const TopologyNode& told : topology.nodes) {
    NodeView node = ViewNode(told, by_tls);
    node.epoch = topology.epoch;
    node.self = told.id == info.id;
    node.peer_port = PeerPort(info.cluster->membership, told.id);
    if (info.placements.contains(told.id)) node.placement = info.placements.at(told.id);
    if (node.self) node.last_contact_ms = 0;
    if (const replica::PeerInfo* peer = FindPeer(info, told.id)) {
      node.last_contact_ms = peer->last_contact_ms;
      node.linked_since_ms = peer->linked_since_ms;
      node.match_index = peer->match_index;
    }
    view.nodes.push_back(std::move(node));
  }
  SpreadSlots(info.cluster->membership, mode, &view);
  NameMasters(&view);
  return view;
}

std::vector<NodeView> ReplicasOf(const ClusterView& view, raft::NodeId leader) {
  std::vector<NodeView> replicas;
  for (const NodeView& node : view.nodes) {
    if (node.id != leader) replicas.push_back(node);
  }
  return replicas;
}

std::vector<NodeView> ConnectedReplicas(const replica::ReplicaInfo& info, bool by_tls) {
  if (info.role != raft::Role::kLeader) return {};
  std::vector<NodeView> replicas = ReplicasOf(ViewCluster(info, SlotsMode::kEven, by_tls), info.id);
  std::erase_if(replicas, [&info](const NodeView& node) {
    const replica::PeerInfo* peer = FindPeer(info, node.id);
    return node.down || peer == nullptr || peer->linked_since_ms == 0 || peer->state == "down" ||
           peer->state == "snapshot";
  });
  return replicas;
}

std::optional<ClientAddress> AddressOf(const replica::ReplicaInfo& info, raft::NodeId id,
                                       bool by_tls) {
  const TopologyNode* node = replica::FindNode(info.cluster->topology, id);
  if (node == nullptr) return std::nullopt;
  return ClientAddress{node->host, node->PortFor(by_tls)};
}

SlotRange EvenSlots(int index, int count) {
  return {kSlots * index / count, kSlots * (index + 1) / count - 1};
}

std::string NodeName(std::string_view cluster, raft::NodeId id, uint64_t disk_incarnation) {
  std::string text(cluster);
  text += ' ' + std::to_string(id) + ' ' + std::to_string(disk_incarnation);
  std::array<unsigned char, SHA_DIGEST_LENGTH> hash;
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), hash.data());
  return EncodeHex(hash);
}

}  // namespace metastore::server
