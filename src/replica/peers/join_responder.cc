#include "replica/peers/join_responder.h"

#include <utility>

#include "base/log.h"
#include "raft/membership.h"
#include "replica/peer.pb.h"
#include "replica/peers/replacement.h"

namespace metastore::replica {
namespace {

void Send(const JoinResponder& self, uint64_t connection, const ChangeResult& result,
          peer::JoinAnswer answer = {}) {
  answer.set_error(result.status.ok() ? "" : result.status.message());
  answer.set_cluster(self.cluster);
  answer.set_id(result.added);
  const raft::Membership& membership = self.driver->node().membership();
  for (const raft::Peer& peer : membership.peers) {
    peer::Member* member = answer.add_members();
    member->set_id(peer.id);
    member->set_url(peer.url);
    member->set_met(self.known_peers->HasMet(peer));
    member->set_learner(!peer.promote && raft::IsLearner(membership, peer.id));
  }
  self.transport->AnswerJoin(connection, wire::MakeFrame(wire::FrameType::kJoinAnswer, answer));
}

Result<ReplacementStep> Replace(const JoinResponder& self, const peer::Join& join, int64_t now_ns) {
  if (self.driver->state_health() != StateHealth::kSound) {
    return Status(Code::kUnavailable, "the leader's state is damaged, so it cannot send a copy");
  }
  const raft::Position added = {join.added_term(), join.added_index()};
  Result<ReplacementStep> step = PlanReplacement(
      self.driver->node(),
      {join.empty_id(), join.url(), join.learner(), join.membership_index(), added},
      [&](raft::NodeId id) { return now_ns - self.transport->LastContactNs(id); },
      self.election_timeout_ns);
  if (!step.ok() || !step->target) return step;
  RETURN_IF_ERROR(self.driver->ProposeMembership(*step->target));
  log::warn("node {} has an empty disk; {}", step->id,
            step->added.index == 0 ? "removing it" : "adding it as a learner");
  return step;
}

void AnswerEmptyNode(const JoinResponder& self, uint64_t connection, const peer::Join& join,
                     int64_t now_ns) {
  peer::JoinAnswer answer;
  ChangeResult result;
  if (!join.url().empty()) {
    const Result<ReplacementStep> step = Replace(self, join, now_ns);
    if (step.ok()) {
      answer.set_added_index(step->added.index);
      answer.set_added_term(step->added.term);
      if (!step->target) result.added = step->id;
    } else {
      answer.set_wait_reason(step.status().message());
    }
  }
  const raft::Node& node = self.driver->node();
  answer.set_from(node.id());
  answer.set_is_empty(node.term() == 0 && self.driver->has_entered() &&
                      !self.known_peers->HasSeenDisk(join.empty_id()));
  answer.set_leads(node.role() == raft::Role::kLeader);
  answer.set_membership_index(node.membership_index());
  Send(self, connection, result, std::move(answer));
}

}  // namespace

void JoinResponder::OnJoin(uint64_t connection, std::string_view body, int64_t now_ns) const {
  peer::Join join;
  if (!join.ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
  if (join.has_empty_id()) return AnswerEmptyNode(*this, connection, join, now_ns);
  if (join.url().empty()) return Send(*this, connection, {});
  MembershipChange change;
  change.add.push_back({0, join.url(), join.learner()});
  change_membership(std::move(change), [this, connection](const ChangeResult& result) {
    Send(*this, connection, result);
  });
}

}  // namespace metastore::replica
