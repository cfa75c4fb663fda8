// What a node claims to be in INFO, ROLE and HELLO. Clients decide by it whether they may write
// here. It depends on `announce-role` and on the port that the client came through.
#pragma once

#include <cstdint>
#include <string_view>

#include "config/limits.h"
#include "machine/shards/published.h"
#include "replica/replica.h"
#include "server/node/server.h"

namespace metastore::server {

enum class AnnouncedRole : uint8_t { kMaster, kReplica, kSentinel };

// With several shards the role must match CLUSTER NODES, so `announce-role` has no effect.
inline AnnouncedRole AnnouncedRoleOf(const replica::ReplicaInfo& info, Server& server,
                                     bool by_sentinel_port) {
  if (by_sentinel_port) return AnnouncedRole::kSentinel;
  const bool always_master = server.limits().announces_master &&
                             shards::PublishedOf(server.replica().interest()).map() == nullptr;
  const bool is_master = always_master || info.role == raft::Role::kLeader;
  return is_master ? AnnouncedRole::kMaster : AnnouncedRole::kReplica;
}

inline std::string_view AnnouncedMode(const Limits& limits, bool by_sentinel_port) {
  if (by_sentinel_port) return "sentinel";
  return limits.cluster_enabled ? "cluster" : "standalone";
}

}  // namespace metastore::server
