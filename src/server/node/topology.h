// What clients are told of the cluster's nodes: the one place that knows their addresses, which of
// them are there, and how the slots of Redis Cluster are spread over them. CLUSTER, SENTINEL, ROLE
// and INFO read it.
//
// In one group any node takes any key, so the slots are only there to spread clients. They follow
// from the replicated Topology and nothing else: every node that has applied it makes the same map.
// server/node/cluster_view.h combines several groups.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/crc16.h"  // kSlots
#include "replica/replica.h"

namespace metastore::server {

struct Settings;  // config/settings.h

struct SlotRange {
  int first = 0;
  int last = 0;  // included
  friend bool operator==(const SlotRange&, const SlotRange&) = default;
};

// A member that has announced where it serves clients.
struct NodeView {
  raft::NodeId id = raft::kNoNode;
  std::string name;  // 40 hex digits
  std::string host;
  uint16_t port = 0;        // for the client that asks
  uint16_t plain_port = 0;  // 0: none
  uint16_t tls_port = 0;    // 0: none
  uint16_t peer_port = 0;   // in the place of Redis Cluster's bus port
  bool self = false;
  bool down = false;
  // It has no slots, and in Cluster's words is a replica of ClusterView::leader: a learner, or with
  // SlotsMode::kLeader any node but the leader.
  bool replica = false;
  std::vector<SlotRange> slots;  // in ascending order
  std::string master;            // the name of the node of which it is a replica, if that is known
  std::string shard;             // the ID that a master shares with its replicas
  uint64_t epoch = 0;
  bool in_other_shard = false;  // `id` is then from another group, and the fields below are unknown
  // As this node sees it; of itself 0.
  int64_t last_contact_ms = -1;
  int64_t linked_since_ms = 0;
  uint64_t match_index = 0;  // of a peer, on the leader
  replica::Placement placement;
};

enum class SlotsMode : uint8_t {
  kEven,    // over the voters that are there
  kLeader,  // all on the leader
};

struct ClusterView {
  uint64_t epoch = 0;                   // of this node
  raft::NodeId leader = raft::kNoNode;  // as the log says
  std::vector<NodeView> nodes;          // by shard and id

  // Within this node's shard.
  const NodeView* Find(raft::NodeId id) const;
  const NodeView* FindName(std::string_view name) const;
};

// Null for this node itself and for one that is not a member.
const replica::PeerInfo* FindPeer(const replica::ReplicaInfo& info, raft::NodeId id);

SlotsMode SlotsModeOf(const Settings& settings);
// Only what the node has announced, and whether it is down.
NodeView ViewNode(const replica::TopologyNode& told, bool by_tls);
// With the ports for clients that speak TLS, or the others.
ClusterView ViewCluster(const replica::ReplicaInfo& info, SlotsMode mode, bool by_tls);

// All nodes but the leader.
std::vector<NodeView> ReplicasOf(const ClusterView& view, raft::NodeId leader);
// Those of them that WAIT can reach, for INFO and ROLE. Only the leader has any.
std::vector<NodeView> ConnectedReplicas(const replica::ReplicaInfo& info, bool by_tls);

// The client address of a node; none where it has announced none.
struct ClientAddress {
  std::string host;
  uint16_t port = 0;
  friend bool operator==(const ClientAddress&, const ClientAddress&) = default;
};
std::optional<ClientAddress> AddressOf(const replica::ReplicaInfo& info, raft::NodeId id,
                                       bool by_tls);

// The part of `index` of `count` nodes.
SlotRange EvenSlots(int index, int count);

// The name of a node: of the cluster, its number in it, and its disk.
std::string NodeName(std::string_view cluster, raft::NodeId id, uint64_t disk_incarnation);

}  // namespace metastore::server
