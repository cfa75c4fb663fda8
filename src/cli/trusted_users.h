// When a starting node may judge its clients by the users that it has stored.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "config/settings.h"
#include "replica/peers/known_peers.h"
#include "wal/log_store.h"

namespace metastore {

// The value of Server::trusts_users_from. A node that was added trusts its users from the entry
// that added it. An empty founder with a credential for its peers may be an emptied member of a
// protected cluster, so it trusts them only when it has caught up.
inline raft::Index IndexOfTrustedUsers(const server::Settings& settings,
                                       const engine::LogStore& log) {
  // After new-cluster or a restore, the node's own state is the cluster's.
  if (log.GetRecord(replica::kSeparatedRecord)) return 0;
  replica::KnownPeersOptions records;
  records.get_record = [&log](const std::string& name) { return log.GetRecord(name); };
  replica::DriverOptions node;
  replica::KnownPeers(std::move(records)).ReadAddition(&node);
  const bool has_credential =
      !settings.join_password.empty() ||
      std::ranges::any_of(settings.cluster_secrets, [](const auto& one) { return one != "none"; });
  if (!node.has_entered || (has_credential && log.last_index() == 0)) return UINT64_MAX;
  return node.added ? node.added->index : 0;
}

}  // namespace metastore
