#include "replica/membership_changes.h"

#include <algorithm>
#include <utility>

#include "raft/membership.h"

namespace metastore::replica {

void MembershipChanges::Add(raft::NodeId origin, uint64_t ticket, MembershipChange change,
                            int64_t now_ns) {
  if (changes_.size() >= limit_) {
    peers_->AnswerChange(origin, ticket,
                         {{Code::kBusy, "too many membership changes are in progress"}, 0});
    return;
  }
  Change added;
  added.origin = origin;
  added.ticket = ticket;
  added.change = std::move(change);
  // That of another node's client is given up earlier, so that the client hears why.
  added.deadline_ns = now_ns + (origin == node_.id() ? timeout_ns_ : timeout_ns_ * 9 / 10);
  changes_.push_back(std::move(added));
}

void MembershipChanges::OnAnswer(uint64_t ticket, const ChangeResult& result) {
  auto found = std::find_if(changes_.begin(), changes_.end(), [this, ticket](const Change& c) {
    return c.origin == node_.id() && c.ticket == ticket && c.asked_at != 0 && c.proposed.index == 0;
  });
  if (found == changes_.end()) return;  // answered by its deadline
  ChangeResult answer = result;
  if (found->again && result.status.code() == Code::kNotFound) answer.status = Status::Ok();
  changes_.erase(found);
  peers_->AnswerChange(node_.id(), ticket, answer);
}

void MembershipChanges::Pump(int64_t now_ns) {
  const bool leads = node_.role() == raft::Role::kLeader;
  if (changes_.empty()) return;
  // The node that was asked for them asks the next leader, or sees whether its target has won.
  std::erase_if(changes_, [this, leads](const Change& change) {
    const bool is_done = change.handed_over_in != 0 && change.change.transfer == raft::kNoNode;
    return !leads && change.origin != node_.id() && !is_done && change.proposed.index == 0;
  });
  std::vector<Change> changes;
  changes.swap(changes_);
  for (Change& change : changes) {
    if (PumpChange(change, now_ns)) {
      peers_->AnswerChange(change.origin, change.ticket, change.result);
    } else {
      changes_.push_back(std::move(change));
    }
  }
}

bool MembershipChanges::PumpChange(Change& change, int64_t now_ns) {
  if (change.proposed.index != 0) {
    if (node_.commit_index() >= change.proposed.index) {
      Result<raft::Term> term = node_.TermAt(change.proposed.index);
      if (term.ok() && *term == change.proposed.term) return true;
      // Another leader took over, and has to be asked.
      change.proposed = {};
      return false;
    }
  } else if (change.handed_over_in != 0) {
    const raft::NodeId target = change.change.transfer.value_or(raft::kNoNode);
    if (target == raft::kNoNode && node_.role() != raft::Role::kLeader) return true;
    if (node_.term() > change.handed_over_in && node_.leader() != raft::kNoNode) {
      change.result.status = OutcomeOfTransfer(target);
      return true;
    }
  } else if (node_.role() == raft::Role::kLeader) {
    if (PumpLeaderChange(change)) return true;
  } else if (node_.leader() != raft::kNoNode && change.asked_at != node_.term()) {
    // A new leader is asked again: changes that were made already change nothing.
    change.again = change.again || change.asked_at != 0;
    if (change.again && change.change.transfer) {
      change.result.status = OutcomeOfTransfer(*change.change.transfer);
      return true;
    }
    change.asked_at = node_.term();
    peers_->SendChange(node_.leader(), change.ticket, change.change);
  }
  // Progress helps only a change that is in the log. A request to the leader may have been lost.
  const bool is_logged = change.proposed.index != 0;
  if (change.deadline_ns > (is_logged ? pace_.OverdueNs(now_ns) : now_ns - pace_.slack_ns())) {
    return false;
  }
  if (change.asked_at != 0 || (change.handed_over_in != 0 && node_.role() != raft::Role::kLeader)) {
    change.result.status = {Code::kUnavailable, kChangeTimedOut.Text()};
  } else if (node_.role() == raft::Role::kLeader && node_.IsChangingMembership()) {
    change.result.status = {Code::kBusy, "another membership change is in progress"};
  } else {
    change.result.status = {Code::kUnavailable, kChangeHadNoLeader.Text()};
  }
  return true;
}

Status MembershipChanges::OutcomeOfTransfer(raft::NodeId target) const {
  if (target == raft::kNoNode || target == node_.leader()) return Status::Ok();
  return {Code::kUnavailable, "another node became the leader"};
}

bool MembershipChanges::PumpLeaderChange(Change& change) {
  if (change.change.transfer) {
    if (*change.change.transfer == node_.id()) return true;  // it leads
    const raft::NodeId target = *change.change.transfer;
    const bool is_valid = target == raft::kNoNode || raft::IsVoter(node_.membership(), target);
    if (is_valid && node_.membership().voters.size() > 1 && !drain_()) return false;
    Status status = node_.TransferLeadership(target);
    change.result.status = status;
    if (status.ok()) change.handed_over_in = node_.term();
    return !status.ok();
  }
  // What another change is about to make of the members may be lost with this leader.
  if (node_.IsChangingMembership()) return false;
  Result<raft::Membership> target =
      TargetOf(node_.membership(), change.change, {node_.term(), node_.last_index() + 1},
               &change.result.added);
  // This node asked another leader before, which may have done it or be in the middle of it.
  const bool again = change.asked_at != 0;
  if (!target.ok()) {
    if (!again || target.code() != Code::kNotFound) change.result.status = target.status();
    return true;
  }
  Result<raft::Position> proposed = node_.ProposeConfChange(*target);
  if (proposed.ok()) {
    change.proposed = *proposed;
    change.asked_at = node_.term();
    return false;
  }
  // The term's first entry is on its way, or leadership is: try again until the deadline.
  if (proposed.code() == Code::kUnavailable) return false;
  if (proposed.code() != Code::kAlreadyExists) change.result.status = proposed.status();
  return true;
}

void MembershipChanges::Abandon() {
  for (const Change& change : std::exchange(changes_, {})) {
    peers_->AnswerChange(change.origin, change.ticket,
                         {{Code::kUnavailable, "the node is stopping"}, 0});
  }
}

}  // namespace metastore::replica
