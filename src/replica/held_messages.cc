#include "replica/held_messages.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/coding.h"
#include "machine/early_messages.h"
#include "raft/membership.h"

namespace metastore::replica {

void HeldMessages::EnterTerm(raft::Term term) {
  if (std::exchange(term_, term) == term) return;
  waiting_.clear();
  held_by_.clear();
  held_by_all_ = 0;
}

bool HeldMessages::OnAppended(const raft::Node& node, const std::vector<raft::Entry>& entries) {
  EnterTerm(node.term());
  size_t added = 0;
  for (const raft::Entry& entry : entries) {
    // An entry of an earlier term can be overwritten however many nodes have it (Raft 5.4.2).
    if (entry.term != term_ || !HoldsOnlyMessages(entry, find_command_)) continue;
    waiting_.push_back(entry);
    ++added;
  }
  if (added == 0) return false;
  if (node.role() == raft::Role::kFollower && node.leader() != raft::kNoNode)
    Send(node.leader(), waiting_.back().index);
  return added == entries.size();
}

bool HeldMessages::OnFrame(const raft::Node& node, raft::NodeId from, std::string_view body) {
  raft::Position held;
  if (!TakeBig64(&body, &held.term) || !TakeBig64(&body, &held.index)) return false;
  EnterTerm(node.term());
  if (held.term != term_) return true;
  raft::Index& known = from == node.leader() ? held_by_all_ : held_by_[from];
  known = std::max(known, held.index);
  return true;
}

raft::Index HeldMessages::CountVoters(const raft::Node& node) {
  const raft::Membership& membership = node.membership();
  if (raft::IsJoint(membership)) return 0;
  // A sole voter could lose what its learners have yet to publish.
  if (membership.voters.size() == 1 && !membership.learners.empty()) return 0;
  raft::Index least = waiting_.back().index;
  for (const raft::NodeId voter : membership.voters) {
    if (voter != node.id()) least = std::min(least, held_by_[voter]);
  }
  return least;
}

std::vector<raft::Entry> HeldMessages::TakeHeldByAll(const raft::Node& node) {
  EnterTerm(node.term());
  if (waiting_.empty()) return {};
  if (const raft::Index index = node.role() == raft::Role::kLeader ? CountVoters(node) : 0;
      index > held_by_all_) {
    held_by_all_ = index;
    for (const raft::NodeId member : raft::Members(node.membership())) {
      if (member != node.id()) Send(member, index);
    }
  }
  std::vector<raft::Entry> held;
  const raft::Index end = std::max(held_by_all_, node.commit_index());
  for (; !waiting_.empty() && waiting_.front().index <= end; waiting_.pop_front()) {
    if (waiting_.front().index <= held_by_all_) held.push_back(std::move(waiting_.front()));
  }
  return held;
}

void HeldMessages::Send(raft::NodeId to, raft::Index index) {
  std::string body;
  PutBig64(&body, term_);
  PutBig64(&body, index);
  transport_->Send(to, wire::Channel::kRaft, wire::MakeFrame(wire::FrameType::kHeld, body));
}

}  // namespace metastore::replica
