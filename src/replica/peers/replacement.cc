#include "replica/peers/replacement.h"

#include <algorithm>
#include <utility>

#include "machine/membership_change.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

Status Wait(std::string reason) { return {Code::kUnavailable, std::move(reason)}; }

const raft::Peer* FindMember(const raft::Membership& members, const ReplacementRequest& request) {
  if (request.id != raft::kNoNode) return raft::FindPeer(members, request.id);
  for (const raft::Peer& peer : members.peers) {
    if (peer.url == request.url) return &peer;
  }
  return nullptr;
}

}  // namespace

Result<ReplacementStep> PlanReplacement(const raft::Node& node, const ReplacementRequest& request,
                                        const std::function<int64_t(raft::NodeId)>& silence_ns,
                                        int64_t election_timeout_ns) {
  if (node.role() != raft::Role::kLeader) return Wait("the leader has changed");
  if (node.IsChangingMembership() || node.membership_index() != request.membership_index) {
    return Wait("a membership change is in progress");
  }
  const raft::Membership& members = node.membership();
  const raft::NodeId self = node.GetStatus().id;
  const raft::Position next = {node.term(), node.last_index() + 1};
  ReplacementStep step;
  MembershipChange change;
  if (const raft::Peer* member = FindMember(members, request)) {
    const std::string name = "node " + std::to_string(member->id);
    if (member->url != request.url) {
      return Wait(name + " is a member at " + member->url + "; correct --id or --cluster");
    }
    if (request.added.index != 0 && member->added == request.added) {
      return ReplacementStep{std::nullopt, member->id, member->added};
    }
    if (member->id == self || silence_ns(member->id) < election_timeout_ns) {
      return Wait(name + " is still in contact; if this persists, two nodes use that id");
    }
    step.id = member->id;
    change.remove = {member->id};
  } else {
    step.added = next;
    change.add = {{request.id, request.url, request.learner}};
  }
  // A change takes effect before it is committed, so propose none that cannot be.
  const auto healthy = std::count_if(members.voters.begin(), members.voters.end(), [&](auto id) {
    return id == self || silence_ns(id) < election_timeout_ns / 2;
  });
  if (2 * static_cast<size_t>(healthy) <= members.voters.size()) {
    return Wait("the leader is not in contact with a majority; start the other members");
  }
  Result<raft::Membership> target = TargetOf(members, change, next, &step.id);
  if (!target.ok()) return target.status();
  step.target = std::move(*target);
  return step;
}

}  // namespace metastore::replica
