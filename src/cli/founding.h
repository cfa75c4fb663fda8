// How a starting node finds its cluster: it founds one, joins one, or continues in the one that its
// data directory belongs to.
#pragma once

#include <map>
#include <string>

#include "base/status.h"
#include "cli/own_address.h"
#include "config/settings.h"
#include "engine/engine.h"
#include "net/peer/join.h"
#include "net/tls.h"
#include "raft/types.h"
#include "server/node/server.h"
#include "wal/log_store.h"

namespace metastore {

// Who this node is in which cluster, before anything is opened.
struct Founding {
  raft::NodeId id = 0;
  std::string cluster;  // the name for a new data directory; empty: take what the directory has
  std::string url;      // this node's own, as far as the flags say
  std::map<raft::NodeId, std::string> seeds;  // members, as far as flags and the cluster say
  bool joins = false;                         // a new node of a cluster that others founded
};

// Whether the options name this node's peer address, or it is the default.
bool SaysOwnUrl(const server::Settings& settings);

net::JoinCredentials CredentialsOf(const server::Settings& settings,
                                   const net::TlsCredentials* tls);

// Before the data directory is opened. A node that joins waits here until a member answers, or
// until `wait` is interrupted, which makes the result meaningless.
Status FindCluster(const server::Settings& settings, const net::TlsCredentials* tls,
                   StartupWait* wait, Founding* founding);

// Bootstraps an empty log, or checks that the options fit the stored membership.
Status EnterCluster(const server::Settings& settings, const Founding& founding,
                    const engine::Engine& engine, engine::LogStore* log);

// The member's side: see net::PeerTransportOptions::admit_join. `server` is null during a repair.
Status AdmitJoin(server::Server* server, const std::string& user, const std::string& password,
                 int64_t waited_ns);

}  // namespace metastore
