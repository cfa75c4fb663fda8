// What a node claims to be in INFO, ROLE and HELLO. Clients decide by it whether they may write
// here. It depends on `announce-role` and on the port that the client came through.
#pragma once

#include <cstdint>
#include <string_view>

#include "config/limits.h"
#include "replica/replica.h"

namespace metastore::server {

enum class AnnouncedRole : uint8_t { kMaster, kReplica, kSentinel };

inline AnnouncedRole AnnouncedRoleOf(const replica::ReplicaInfo& info, const Limits& limits,
                                     bool by_sentinel_port) {
  if (by_sentinel_port) return AnnouncedRole::kSentinel;
  const bool is_master = limits.announces_master || info.role == raft::Role::kLeader;
  return is_master ? AnnouncedRole::kMaster : AnnouncedRole::kReplica;
}

inline std::string_view AnnouncedMode(const Limits& limits, bool by_sentinel_port) {
  if (by_sentinel_port) return "sentinel";
  return limits.cluster_enabled ? "cluster" : "standalone";
}

}  // namespace metastore::server
