// What a leader does to stay one and to know that it is one: heartbeat rounds, the check of the
// quorum, leases, reads; and handing leadership over.
//
// Heartbeats are numbered in rounds. A round that a majority has answered proves that this node was
// the leader when the round was sent, and that no other can be elected before the time that they
// promised has passed. The first serves reads (thesis 6.4), the second is the lease (6.4.1).
#include <algorithm>
#include <climits>
#include <tuple>
#include <utility>

#include "raft/mixed_copies.h"
#include "raft/node_impl.h"

namespace metastore::raft {
namespace {

// Rounds remembered with their sending time. Forgetting the oldest costs a lease at most.
constexpr size_t kMaxRounds = 64;

}  // namespace

void Node::Impl::TickLeader() {
  // A slow disk of its own must not keep a leader from telling what others have made durable.
  if (std::exchange(news_wait_, false)) news_are_late_ = flush_needed_ = true;
  if (transferee_ != kNoNode && ++transfer_elapsed_ >= config_.election_ticks + 3 * round_ticks_) {
    transferee_ = kNoNode;
  }
  // A follower answers the first heartbeat of a term only after a sync.
  if (++election_elapsed_ >= config_.election_ticks + grace_ticks_ + 2 * round_ticks_) {
    election_elapsed_ = 0;
    const auto in_contact = [this](NodeId id) {
      const Follower* peer = FindPeer(id);
      return id == id_ || (peer != nullptr && peer->active);
    };
    if (!IsQuorum(memberships_.current(), in_contact)) {
      BecomeFollower(term_, kNoNode);
      reason_ = "no majority has answered within election-timeout";
      return;
    }
    for (Follower& peer : peers_) peer.was_active = std::exchange(peer.active, false);
  }
  if (++heartbeat_elapsed_ >= HeartbeatTicks()) StartRound();
}

// A peer with a shorter election timeout needs heartbeats proportionally more often.
int Node::Impl::HeartbeatTicks() const {
  int64_t shortest = config_.election_ticks;
  for (const Follower& peer : peers_) {
    if (peer.promise_ticks > 0) shortest = std::min<int64_t>(shortest, peer.promise_ticks);
  }
  return static_cast<int>(config_.heartbeat_ticks * shortest / config_.election_ticks);
}

void Node::Impl::SetGrace(int ticks) {
  const bool grows = ticks > std::exchange(grace_ticks_, ticks);
  if (grows && role_ == Role::kLeader) StartRound();
}

void Node::Impl::StartRound() {
  heartbeat_elapsed_ = 0;
  ++last_round_;
  rounds_.push_back({last_round_, ticks_});
  if (rounds_.size() > kMaxRounds) rounds_.pop_front();
  leader_reads_.OnRoundStarted(last_round_);
  for (Follower& peer : peers_) {
    Message m;
    m.type = MessageType::kHeartbeat;
    m.to = peer.id;
    m.context = last_round_;
    m.grace_ticks = grace_ticks_;
    m.promise_ticks = config_.promise_ticks;
    // What the peer is known to hold: a heartbeat does not check that the logs match.
    m.commit_index = std::min(commit_, peer.log.match_index());
    if (Breaks(Fault::kHeartbeatCommitsUnmatched)) m.commit_index = commit_;
    Send(std::move(m));
  }
  OnRoundsConfirmed();
}

void Node::Impl::OnRoundsConfirmed() {
  uint64_t round = QuorumValue(memberships_.current(), [this](NodeId id) -> uint64_t {
    if (id == id_) return last_round_;
    Follower* peer = FindPeer(id);
    return peer == nullptr ? 0 : peer->acked_round;
  });
  if (round > confirmed_round_) {
    confirmed_round_ = round;
    while (!rounds_.empty() && rounds_.front().number <= round) {
      lease_start_ = rounds_.front().sent_at;
      rounds_.pop_front();
    }
  }
  ExtendLease();
  confirmed_reads_.clear();
  leader_reads_.TakeConfirmed(confirmed_round_, &confirmed_reads_);
  for (const LeaderReads::Read& read : confirmed_reads_) {
    AnswerRead(read.from, read.context, read.index);
  }
}

void Node::Impl::ExtendLease() {
  if (!lease_start_) return;
  const bool asks_for_less = config_.promise_ticks > 0 && !Breaks(Fault::kLeaseOutlastsItsRequest);
  const auto own =
      static_cast<uint64_t>(asks_for_less ? config_.promise_ticks : config_.election_ticks);
  const uint64_t promised = QuorumValue(memberships_.current(), [&](NodeId id) -> uint64_t {
    if (id == id_ || Breaks(Fault::kLeaseIgnoresPromises)) return own;
    const Follower* peer = FindPeer(id);
    if (peer == nullptr || peer->acked_round < confirmed_round_) return 0;
    return std::min(own, static_cast<uint64_t>(peer->promise_ticks));
  });
  const auto margin = static_cast<uint64_t>(config_.election_ticks - config_.lease_ticks);
  if (promised > margin) lease_end_ = std::max(lease_end_, *lease_start_ + promised - margin);
}

void Node::Impl::HandleHeartbeat(const Message& m) {
  // The leader names only entries that this node has acknowledged as durable: one that lost them
  // must not go on.
  if (m.commit_index > log_.last_index()) {
    StopForOldCopy("this node has acknowledged entries up to index " +
                   std::to_string(m.commit_index) + " and has none above " +
                   std::to_string(log_.last_index()));
  }
  SetCommit(m.commit_index);
  leaders_grace_ticks_ = m.grace_ticks;
  // A leader that asks for nothing counts on the whole election timeout.
  last_promise_ticks_ = config_.election_ticks;
  if (m.promise_ticks > 0) {
    last_promise_ticks_ = std::min(last_promise_ticks_, m.promise_ticks);
    // This bounds the promises of earlier runs too: a leader always asks for the same length, and
    // the leases of its predecessors had ended when it was elected.
    promised_until_ = std::min(promised_until_, ticks_ + static_cast<uint64_t>(m.promise_ticks));
  }
  promised_until_ = std::max(promised_until_, ticks_ + static_cast<uint64_t>(last_promise_ticks_));
  Message reply;
  reply.type = MessageType::kHeartbeatReply;
  reply.to = m.from;
  reply.context = m.context;
  reply.promise_ticks = config_.election_ticks;
  // The answer grants a lease. A node that restarts honours it only if it knows that it ever was in
  // a term, so that must be durable first; it is, but for the first message of a term.
  if (durable_term_ == term_) {
    Send(std::move(reply));
  } else {
    SendAfterSync(std::move(reply));
  }
}

void Node::Impl::HandleHeartbeatReply(const Message& m) {
  if (role_ != Role::kLeader) return;
  Follower* peer = FindPeer(m.from);
  if (peer == nullptr) return;
  peer->active = true;
  if (m.context > peer->acked_round) {
    peer->acked_round = m.context;
    peer->promise_ticks = m.promise_ticks;
  }
  peer->log.OnHeartbeatReply(log_.last_index());
  timeout_now_sent_ = false;  // It may have been lost: once more, if the transfer still waits.
  flush_needed_ = true;
  OnRoundsConfirmed();
}

bool Node::Impl::IsTermCommitted() const {
  return role_ == Role::kLeader &&
         (commit_ >= term_start_ || Breaks(Fault::kNoEntryAtTheStartOfTerm));
}

int Node::Impl::LeaseRemaining() const {
  if (!IsTermCommitted()) return 0;
  bool hands_over = lease_blocked_ || transferee_ != kNoNode;
  if (hands_over && !Breaks(Fault::kLeaseOutlivesATransfer)) return 0;
  if (IsOnlyVoter(memberships_.current(), id_)) return INT32_MAX;
  return lease_end_ > ticks_ ? static_cast<int>(lease_end_ - ticks_) : 0;
}

void Node::Impl::TellAtOnce(NodeId id) {
  if (role_ != Role::kLeader) return;
  Follower* peer = FindPeer(id);
  if (peer != nullptr && std::exchange(peer->news_can_wait, false)) flush_needed_ = true;
}

void Node::Impl::ReadIndex(uint64_t context) {
  if (role_ == Role::kLeader) {
    bool asks = !(Breaks(Fault::kReadsWithoutARound) && IsTermCommitted());
    if (LeaseRemaining() > 0 || !asks) {
      read_states_.push_back({context, commit_});
    } else if (leader_reads_.CountOf(id_) >= config_.max_pending_reads) {
      read_states_.push_back({context, 0});
    } else {
      leader_reads_.Add(id_, context, IsTermCommitted() ? commit_ : 0);
    }
    return;
  }
  if (leader_ == kNoNode || follower_reads_.size() >= config_.max_pending_reads) {
    read_states_.push_back({context, 0});
    return;
  }
  follower_reads_.Add(context);
}

void Node::Impl::HandleReadIndex(const Message& m) {
  if (role_ != Role::kLeader) return AnswerRead(m.from, m.context, 0);
  // The follower asks again. A refusal would also void its earlier requests that are waiting here.
  if (leader_reads_.CountOf(m.from) >= config_.max_pending_reads) return;
  TellAtOnce(m.from);  // the read waits at its node for what is committed now
  if (LeaseRemaining() > 0) {
    AnswerRead(m.from, m.context, commit_);
  } else {
    leader_reads_.Add(m.from, m.context, IsTermCommitted() ? commit_ : 0);
  }
}

void Node::Impl::AnswerRead(NodeId from, uint64_t context, Index index) {
  if (from == id_) {
    read_states_.push_back({context, index});
    return;
  }
  Message reply;
  reply.type = MessageType::kReadIndexReply;
  reply.to = from;
  reply.context = context;
  reply.commit_index = index;
  reply.reject = index == 0;
  Send(std::move(reply));
}

void Node::Impl::HandleReadIndexReply(const Message& m) {
  if (m.from != leader_ || role_ == Role::kLeader) return;
  follower_reads_.OnReply(m.context, m.reject ? 0 : m.commit_index, &read_states_);
}

void Node::Impl::AskLeaderForReads() {
  if (leader_ == kNoNode || leader_ == id_) return;
  Message m;
  m.type = MessageType::kReadIndex;
  m.to = leader_;
  m.context = follower_reads_.Ask(ticks_);
  Send(std::move(m));
}

void Node::Impl::RefuseReads() {
  for (const LeaderReads::Read& read : leader_reads_.TakeAll()) {
    AnswerRead(read.from, read.context, 0);
  }
  follower_reads_.RefuseAll(&read_states_);
}

Status Node::Impl::TransferLeadership(NodeId target) {
  if (role_ != Role::kLeader) return Status(Code::kUnavailable, "not the leader");
  if (target == id_) return Status::Ok();
  const Membership& membership = memberships_.current();
  if (target == kNoNode) {
    const Follower* best = FindPeer(successor_);
    if (best == nullptr || best->learner || !best->Alive()) best = BestSuccessor();
    if (best == nullptr) return Status(Code::kUnavailable, "no voter could take over");
    target = best->id;
  } else if (!IsVoter(membership, target)) {
    return Status::InvalidArgument("the target of a transfer must be a voter");
  }
  if (target == transferee_) {
    if (FindPeer(target)->log.match_index() < log_.last_index()) transfer_elapsed_ = 0;
    return Status::Ok();
  }
  transferee_ = target;
  transfer_elapsed_ = 0;
  timeout_now_sent_ = false;
  flush_needed_ = true;
  return Status::Ok();
}

const Follower* Node::Impl::BestSuccessor() const {
  const auto rank = [this](const Follower& peer) {
    return std::tuple(peer.Alive(), peer.log.match_index(), peer.id == successor_);
  };
  const Follower* best = nullptr;
  for (const Follower& peer : peers_) {
    if (!peer.learner && (best == nullptr || rank(peer) > rank(*best))) best = &peer;
  }
  return best;
}

// A leader may step down at any time, and its lease ends with its role.
void Node::Impl::Resign(NodeId successor) {
  if (role_ != Role::kLeader) return;
  if (successor != kNoNode) SendTimeoutNow(successor);
  BecomeFollower(term_, kNoNode);
}

void Node::Impl::MaybeSendTimeoutNow() {
  if (transferee_ == kNoNode || timeout_now_sent_) return;
  Follower* peer = FindPeer(transferee_);
  // Without the whole log it would lose the election (thesis 3.10).
  if (peer == nullptr || peer->log.match_index() < log_.last_index()) return;
  SendTimeoutNow(transferee_);
}

void Node::Impl::SendTimeoutNow(NodeId to) {
  timeout_now_sent_ = true;
  // The message may arrive at any time from now on, and what it starts ignores leases: there is no
  // lease for the rest of this term, even if the transfer is given up.
  lease_blocked_ = true;
  Message m;
  m.type = MessageType::kTimeoutNow;
  m.to = to;
  Send(std::move(m));
}

}  // namespace metastore::raft
