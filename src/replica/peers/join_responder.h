// JoinResponder: answers a node that wants to enter the cluster and may not know its id yet. It
// may be new, added already, or the replacement of a member that lost its disk. Raft role.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "replica/peers/known_peers.h"
#include "replica/peers/peer_router.h"

namespace metastore::replica {

// It must outlive the membership changes that it asks for.
struct JoinResponder {
  // See TransportHandler::OnJoin. The driver has been told the time `now_ns`.
  void OnJoin(uint64_t connection, std::string_view body, int64_t now_ns) const;

  std::string cluster;  // the name that the node is told
  int64_t election_timeout_ns = 0;
  RaftDriver* driver = nullptr;
  const KnownPeers* known_peers = nullptr;
  Transport* transport = nullptr;
  std::function<void(MembershipChange, ChangeDone)> change_membership = nullptr;
};

}  // namespace metastore::replica
