#include "machine/membership_change.h"

#include <algorithm>

#include "base/text/url.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

std::string Name(raft::NodeId id) { return "node " + std::to_string(id); }

raft::Peer* FindPeer(raft::Membership* membership, raft::NodeId id) {
  for (raft::Peer& peer : membership->peers) {
    if (peer.id == id) return &peer;
  }
  return nullptr;
}

Status Add(const MembershipChange::Add& add, raft::Position at, raft::Membership* target,
           raft::NodeId* added) {
  std::string host;
  uint16_t port;
  if (!SplitUrl(add.url, &host, &port)) {
    return Status::InvalidArgument("'" + add.url + "' is not of the form http://host:port");
  }
  raft::NodeId id = add.id;
  raft::NodeId highest = 0;
  for (const raft::Peer& peer : target->peers) {
    highest = std::max(highest, peer.id);
    if (peer.url != add.url) continue;
    if (id == 0) id = peer.id;
    if (id != peer.id) {
      return Status::InvalidArgument(add.url + " is the address of " + Name(peer.id));
    }
  }
  if (id == 0) id = std::max(highest, raft::Members(*target).back()) + 1;
  if (id > kMaxNodeId) {
    return Status::InvalidArgument("node ids range from 1 to " + std::to_string(kMaxNodeId));
  }
  *added = id;
  raft::Peer* known = FindPeer(target, id);
  if (raft::IsMember(*target, id)) {
    // It has moved.
    if (known != nullptr) {
      known->url = add.url;
    } else {
      target->peers.push_back({id, add.url, false, {}});
    }
    return Status::Ok();
  }
  target->learners.push_back(id);
  target->peers.push_back({id, add.url, !add.learner, at});
  return Status::Ok();
}

}  // namespace

bool SplitUrl(const std::string& url, std::string* host, uint16_t* port) {
  const Url parts(url);
  if (parts.scheme != "http" || parts.credentials || parts.host.empty() ||
      parts.PortNumber() == 0 || parts.path.find_first_not_of('/') != url.npos) {
    return false;
  }
  for (char c : parts.host) {
    if (c <= ' ' || c >= 0x7f || c == '?' || c == '#') return false;
  }
  *host = parts.HostName();
  *port = parts.PortNumber();
  return true;
}

Result<raft::Membership> TargetOf(const raft::Membership& current, const MembershipChange& change,
                                  raft::Position at, raft::NodeId* added) {
  raft::Membership target = current;
  for (const MembershipChange::Add& add : change.add) {
    RETURN_IF_ERROR(Add(add, at, &target, added));
  }
  for (raft::NodeId id : change.promote) {
    raft::Peer* peer = FindPeer(&target, id);
    if (!raft::IsMember(target, id) || peer == nullptr) {
      return Status(Code::kNotFound, Name(id) + " is not a member");
    }
    if (raft::IsLearner(target, id)) peer->promote = true;
  }
  for (raft::NodeId id : change.remove) {
    if (!raft::IsMember(target, id)) {
      return Status(Code::kNotFound, Name(id) + " is not a member");
    }
  }
  for (raft::NodeId id : change.remove) {
    std::erase(target.voters, id);
    std::erase(target.learners, id);
  }
  if (target.voters.empty()) {
    return Status::InvalidArgument("the last voter cannot be removed");
  }
  RETURN_IF_ERROR(raft::CheckTarget(&target));
  return target;
}

}  // namespace metastore::replica
