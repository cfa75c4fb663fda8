// Changes of membership (thesis 4). One at a time; joint unless a single voter comes or goes; the
// leader ends a joint configuration by itself as soon as it is committed.
#include <utility>

#include "raft/node_impl.h"

namespace metastore::raft {

Result<Position> Node::Impl::ProposeConfChange(Membership target) {
  if (role_ != Role::kLeader) return Status(Code::kUnavailable, "not the leader");
  if (transferee_ != kNoNode) return Status(Code::kUnavailable, "leadership is being transferred");
  // Without an entry of this term committed, a change of an earlier leader could still come back
  // and leave two majorities that do not overlap (Ongaro 2015).
  if (!IsTermCommitted() && !Breaks(Fault::kChangeBeforeTermCommitted)) {
    return Status(Code::kUnavailable, "the leader's term has just begun");
  }
  const Membership& current = memberships_.current();
  bool under_way = memberships_.current_index() > commit_ && !Breaks(Fault::kTwoChangesAtOnce);
  if (IsJoint(current) || under_way) {
    return Status(Code::kBusy, "another membership change is in progress");
  }
  RETURN_IF_ERROR(CheckTarget(&target));
  if (target == current) return Status(Code::kAlreadyExists, "the membership is unchanged");
  return AppendConfChange(FirstStep(current, target));
}

Position Node::Impl::AppendConfChange(const Membership& membership) {
  Position position = AppendOwn(EntryType::kConfChange,
                                std::make_shared<const std::string>(EncodeMembership(membership)));
  if (!Breaks(Fault::kChangeInForceAtCommit)) memberships_.Append(position.index, membership);
  OnMembershipChanged();
  // A smaller quorum may be there already.
  MaybeCommit();
  return position;
}

const Membership& Node::Impl::Deciding() {
  const Membership& current = memberships_.current();
  if (config_.fault == Fault::kNone) [[likely]]
    return current;
  faulty_ = current;
  if (Breaks(Fault::kOnlyTheNewMajority)) faulty_.voters_outgoing.clear();
  if (Breaks(Fault::kLearnersCount)) {
    faulty_.voters.insert(faulty_.voters.end(), current.learners.begin(), current.learners.end());
  }
  return faulty_;
}

void Node::Impl::OnMembershipChanged() {
  if (role_ != Role::kLeader) return;
  const Membership& membership = memberships_.current();
  std::vector<Follower> peers;
  for (NodeId id : Members(membership)) {
    if (id == id_) continue;
    Follower* known = FindPeer(id);
    if (known != nullptr) {
      peers.push_back(std::move(*known));
    } else {
      const PipelineLimits limits{config_.max_inflight_bytes, config_.max_inflight_appends};
      peers.push_back({id, FollowerLog(log_.last_index(), limits)});
    }
    peers.back().learner = !IsVoter(membership, id);
  }
  peers_ = std::move(peers);
  if (transferee_ != kNoNode && !IsVoter(membership, transferee_)) transferee_ = kNoNode;
  flush_needed_ = true;
  // The voters whose promises the lease rested on may no longer be a majority.
  lease_end_ = 0;
  ExtendLease();
}

void Node::Impl::OnMembershipCommitted() {
  if (role_ != Role::kLeader || memberships_.current_index() > commit_) return;
  if (IsJoint(memberships_.current())) AppendConfChange(LeaveJoint(memberships_.current()));
}

void Node::Impl::StepDownIfRemoved() {
  if (role_ != Role::kLeader || memberships_.current_index() > commit_) return;
  if (IsVoter(memberships_.current(), id_)) return;
  // No later entry of this leader will take the news along.
  news_are_late_ = true;
  FlushAppends();
  // The others need not wait for their timeouts.
  const Follower* successor = BestSuccessor();
  Resign(successor != nullptr ? successor->id : kNoNode);
}

}  // namespace metastore::raft
