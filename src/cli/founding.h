// How a starting node finds its cluster: it founds one, joins one, or continues in the one that its
// data directory belongs to.
#pragma once

#include <map>
#include <string>

#include "base/status.h"
#include "cli/founded_mark.h"
#include "cli/own_address.h"
#include "config/settings.h"
#include "engine/engine.h"
#include "net/peer/join.h"
#include "raft/types.h"
#include "server/node/generated_secrets.h"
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

// Before the data directory is opened. A node that joins waits here until a member answers, or
// until `wait` is interrupted, which makes the result meaningless.
Status FindCluster(const server::Settings& settings, const net::JoinCredentials& credentials,
                   const FoundedMark& mark, StartupWait* wait, Founding* founding);

// After FindCluster. Unless a member has given this node its secrets, it logs in to each until one
// does. The first member may have run 0.8.0, or this node may have lost its file.
void AskForSecrets(const server::Settings& settings, const net::JoinCredentials& credentials,
                   const Founding& founding, const server::GeneratedSecrets& secrets);

// Bootstraps an empty log, or checks that the options fit the stored membership.
Status EnterCluster(const server::Settings& settings, const Founding& founding,
                    const engine::Engine& engine, engine::LogStore* log);

// In the log store of a founder that was superseded (replica/peers/history_watch.h) after it had
// voted: the peer's ID. It outlasts restarts, until the operator runs new-cluster.
inline constexpr char kSupersededRecord[] = "superseded";

// Whether the node has neither joined its cluster nor been made one by new-cluster or a restore.
bool IsFounder(const engine::LogStore& log);
void ExitIfSuperseded(const engine::LogStore& log, const std::string& data_dir);

}  // namespace metastore
