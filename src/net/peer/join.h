// Asking a running cluster to be taken in, before this node has an id or a data directory.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/status.h"
#include "net/peer/peer_guard.h"
#include "net/tls.h"
#include "raft/types.h"
#include "replica/peers/replacement.h"

namespace metastore::net {

struct JoinAnswer {
  std::string cluster;                          // its name, for the data directory
  raft::NodeId id = 0;                          // this node's, where it asked for one
  std::map<raft::NodeId, std::string> members;  // id to url
  std::set<std::string> met_urls;  // of the members that have run; see KnownPeers::HasMet

  // From AskToReplace; see peer::JoinAnswer.
  std::set<raft::NodeId> permanent_learners;
  raft::NodeId from = 0;
  bool is_empty = false;
  bool leads = false;
  raft::Index membership_index = 0;
  raft::Position added;
  std::string wait_reason;
};

struct JoinCredentials {
  const TlsCredentials* tls = nullptr;  // these two as in PeerTransportOptions
  PeerGuard* guard = PeerGuard::None();
  std::string user = {};
  std::string password = {};
};

// Asks the member whose peer address is `member_url`. With `own_url` this node is added under a
// new id, or keeps the one that a member with that address has; without, it only learns about the
// cluster. In both cases it logs in, and the guard adopts the cluster's secrets. Blocks until the
// answer or `timeout_ms`. kUnavailable: nobody answers there, or not in time: ask again.
// kInvalidArgument: the cluster's reason why not.
Result<JoinAnswer> AskToJoin(const std::string& member_url, const std::string& own_url,
                             const JoinCredentials& credentials, int timeout_ms);

// Asks a leader for the next step of a replacement. A request without a url only asks any node for
// its state, and needs no login. Errors are those of AskToJoin.
Result<JoinAnswer> AskToReplace(const std::string& member_url,
                                const replica::ReplacementRequest& request,
                                const JoinCredentials& credentials, int timeout_ms);

}  // namespace metastore::net
