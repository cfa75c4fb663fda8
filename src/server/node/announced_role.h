// What a node claims to be in INFO, ROLE and HELLO. Clients decide by it whether they may write
// here. It depends on the port that the client came through.
#pragma once

#include <cstdint>
#include <string_view>

#include "config/settings.h"
#include "machine/shards/published.h"
#include "replica/replica.h"
#include "server/node/cluster_view.h"
#include "server/node/server.h"
#include "server/session/client_port.h"

namespace metastore::server {

enum class AnnouncedRole : uint8_t { kMaster, kReplica, kSentinel };

// In cluster mode the role is the one in CLUSTER NODES. Only a single group can be told to differ.
inline AnnouncedRole AnnouncedRoleOf(const replica::ReplicaInfo& info, Server& server,
                                     ClientPort port) {
  using enum AnnouncedRole;
  if (port == ClientPort::kSentinel) return kSentinel;
  if (port == ClientPort::kBalancer &&
      shards::PublishedOf(server.replica().interest()).map() == nullptr) {
    return kMaster;
  }
  if (server.settings()->cluster_enabled) {
    const ClusterView view = ViewForClients(server, info, /*by_tls=*/false);
    if (const NodeView* self = view.Find(info.id)) return self->replica ? kReplica : kMaster;
  }
  return info.role == raft::Role::kLeader ? kMaster : kReplica;
}

// Call this when a client has asked for nothing but the role, as one does that chooses among the
// nodes and remembers the answer. Cluster clients usually follow the slots instead.
inline void NoteRoleQuestion(Server& server, Session* session) {
  const replica::ReplicaInfo info = server.replica().Info();
  const bool relies_on_role =
      !server.settings()->cluster_enabled ||
      (session->identity.Has(Quirk::kReadsRolesInClusterMode) &&
       AnnouncedRoleOf(info, server, session->identity.port) == AnnouncedRole::kReplica);
  session->cues.awaits_promotion = relies_on_role && info.role != raft::Role::kLeader &&
                                   session->identity.port == ClientPort::kRedis;
}

inline std::string_view AnnouncedMode(const Settings& settings, ClientPort port) {
  if (port == ClientPort::kSentinel) return "sentinel";
  return settings.cluster_enabled ? "cluster" : "standalone";
}

}  // namespace metastore::server
