// A cluster of three as one of its nodes sees it.
#pragma once

#include <string>

#include "replica/replica.h"

namespace metastore::server {

inline std::string TestNodeName(raft::NodeId id) {
  return std::string(replica::kNodeNameSize, static_cast<char>('0' + id));
}

// Node `self` of `count`; node 1 leads. Clients reach node N at 10.0.0.N:6379, peers at port 9021.
replica::ReplicaInfo TestClusterInfo(raft::NodeId self, raft::NodeId count = 3);

// Changes the state that `info` shares with nobody.
replica::ClusterState& ClusterOf(replica::ReplicaInfo* info);

}  // namespace metastore::server
