// The order in which to try the members of a Raft group.
#pragma once

#include <algorithm>
#include <vector>

#include "client/endpoint.h"
#include "machine/topology.h"

namespace metastore::server {

// The leader comes first, and members that are down last. `defaults` gives the credentials and TLS
// options, and chooses the port of a member that has both kinds.
inline std::vector<client::Endpoint> MemberEndpoints(const replica::Topology& topology,
                                                     const client::Endpoint& defaults) {
  std::vector<replica::TopologyNode> nodes = topology.nodes;
  std::ranges::stable_sort(nodes, {}, [&topology](const replica::TopologyNode& node) {
    return node.id == topology.leader ? 0 : node.down ? 2 : 1;
  });
  std::vector<client::Endpoint> endpoints;
  for (const replica::TopologyNode& node : nodes) {
    client::Endpoint& endpoint = endpoints.emplace_back(defaults);
    endpoint.host = node.host;
    endpoint.port = node.PortFor(defaults.uses_tls);
    endpoint.uses_tls = endpoint.port == node.tls_port;
  }
  return endpoints;
}

// For a tool, which uses the operator's endpoint `like` for all groups. A password that was given
// for TLS is never sent without it.
inline std::vector<client::Endpoint> MembersLike(const replica::Topology& topology,
                                                 const client::Endpoint& like) {
  std::vector<client::Endpoint> members = MemberEndpoints(topology, like);
  for (client::Endpoint& member : members) member.uses_tls |= like.uses_tls;
  return members;
}

}  // namespace metastore::server
