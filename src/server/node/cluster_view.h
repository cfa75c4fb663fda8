// The nodes and slots that a node reports to clients of Redis Cluster. With `cluster-strict`, each
// shard is one master, its leader, with the other members as replicas. Nothing is read from the
// disk. Any thread.
#pragma once

#include <string_view>

#include "machine/shards/shard_map.h"
#include "server/node/topology.h"

namespace metastore::server {

class Server;  // server/node/server.h

// `info` is the server's own.
ClusterView ViewForClients(Server& server, const replica::ReplicaInfo& info, bool by_tls);

// The own shard's nodes come from `info`, which is newer than the map. Every slot has one master,
// even if its shard has failed, because clients refuse a map with gaps.
ClusterView ViewShards(const replica::ReplicaInfo& info, const shards::ShardMap& map, bool by_tls);

}  // namespace metastore::server
