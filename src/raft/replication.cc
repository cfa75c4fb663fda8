// Replication of the log (Raft 5.3, 5.4.2, 7; thesis 10.2).
//
// Nothing is sent when something happens; TakeReady sends to each peer whatever is then due, so
// that entries and commit indexes which gathered meanwhile share one message.
#include <algorithm>
#include <utility>

#include "raft/mixed_copies.h"
#include "raft/node_impl.h"

namespace metastore::raft {

Follower* Node::Impl::FindPeer(NodeId id) {
  for (Follower& peer : peers_) {
    if (peer.id == id) return &peer;
  }
  return nullptr;
}

void Node::Impl::ResetPeers() {
  peers_.clear();
  OnMembershipChanged();
}

void Node::Impl::FlushAppends() {
  flush_needed_ = false;
  for (Follower& peer : peers_) SendAppends(peer);
  news_are_late_ = false;
  MaybeSendTimeoutNow();
}

void Node::Impl::SendAppends(Follower& peer) {
  while (const auto kind = peer.log.NextAppend(log_.last_index(), commit_)) {
    if (kind == AppendKind::kCommit && !news_are_late_ &&
        (peer.news_can_wait || log_.persisted_index() < log_.last_index())) {
      // Entries may follow as soon as the leader's own write ends, and carry the commit index.
      news_wait_ = true;
      return;
    }
    if (!SendAppend(peer, *kind)) {
      SendSnapshot(peer);
      return;
    }
  }
}

// Returns false if the log no longer holds what the append needs.
bool Node::Impl::SendAppend(Follower& peer, AppendKind kind) {
  const Index next = peer.log.next_index();
  if (!log_.Has(next - 1)) return false;
  Message m;
  m.type = MessageType::kAppend;
  m.to = peer.id;
  m.log_index = next - 1;
  m.log_term = log_.TermAt(m.log_index);
  m.commit_index = commit_;
  m.no_reply = kind == AppendKind::kCommit;
  size_t bytes = 0;
  if (kind == AppendKind::kEntries) {
    Result<std::vector<Entry>> entries =
        log_.Read(next, log_.last_index() + 1, config_.max_append_bytes, handed_out_);
    // The storage may be damaged, or cut before OnCompacted says so.
    if (!entries.ok()) return false;
    CHECK(!entries->empty());
    CHECK_EQ(entries->front().index, next);
    m.entries = std::move(*entries);
    for (const Entry& entry : m.entries) bytes += entry.Size();
  }
  peer.log.OnAppendSent(m.entries.size(), bytes, commit_);
  Send(std::move(m));
  return true;
}

void Node::Impl::SendSnapshot(Follower& peer) {
  // A transfer to a node that does not answer would only fail.
  if (!peer.active) return;
  Message m;
  m.type = MessageType::kInstallSnapshot;
  m.to = peer.id;
  // The least that the snapshot must hold. When the storage is cut before OnCompacted says so, that
  // is the entry which could not be read.
  const Index next = peer.log.next_index();
  m.snapshot.index = std::max(log_.start().index, log_.Has(next) ? next : 0);
  m.snapshot.term = log_.TermAt(m.snapshot.index);
  m.snapshot.membership = memberships_.At(m.snapshot.index);
  m.commit_index = commit_;
  peer.log.OnTransferStarted(m.snapshot.index);
  Send(std::move(m));
}

void Node::Impl::HandleAppend(Message m) {
  Term previous = m.log_term;
  Index expected = m.log_index;
  for (const Entry& entry : m.entries) {
    // Not something a peer of ours sends.
    if (entry.index != ++expected || entry.term < previous || entry.term > m.term) return;
    previous = entry.term;
  }

  CheckCommittedMatches(m);
  Message reply;
  reply.type = MessageType::kAppendReply;
  reply.to = m.from;
  if (m.log_index < commit_) {
    // An old message. What is committed matches in any case.
    reply.log_index = commit_;
  } else if (!log_.Matches({m.log_term, m.log_index})) {
    Position hint = log_.LastNotAbove(m.log_index, m.log_term);
    reply.reject = true;
    reply.log_index = m.log_index;
    reply.reject_hint = hint.index;
    reply.log_term = hint.term;
  } else {
    AppendFromLeader(std::move(m.entries));
    reply.log_index = expected;
    SetCommit(std::max(commit_, std::min(m.commit_index, expected)));
  }
  // Even if it needs no write: it may speak of entries whose write is under way.
  if (reply.reject || !m.no_reply) SendAfterSync(std::move(reply));
}

// Every leader has what is committed (leader completeness).
void Node::Impl::CheckCommittedMatches(const Message& append) const {
  auto check = [this, &append](Term term, Index index) {
    if (index > commit_ || !log_.Has(index) || log_.TermAt(index) == term) return;
    StopForMixedCopies("node " + std::to_string(append.from) +
                       " leads and has another entry at index " + std::to_string(index) +
                       ", which this node knows to be committed");
  };
  check(append.log_term, append.log_index);
  for (const Entry& entry : append.entries) {
    if (entry.index > commit_) break;
    check(entry.term, entry.index);
  }
}

void Node::Impl::AppendFromLeader(std::vector<Entry> entries) {
  for (Entry& entry : entries) {
    if (entry.index <= log_.last_index()) {
      // Only a conflict cuts the log: the message may be an old one, and what follows its last
      // entry may have been acknowledged.
      bool keeps = !Breaks(Fault::kTruncatesWithoutConflict) || entry.index <= commit_;
      if (log_.TermAt(entry.index) == entry.term && keeps) continue;
      CHECK_GT(entry.index, commit_);
      log_.Truncate(entry.index);
      if (memberships_.Truncate(entry.index)) OnMembershipChanged();
    }
    bool is_conf_change =
        entry.type == EntryType::kConfChange && !Breaks(Fault::kChangeInForceAtCommit);
    if (is_conf_change) memberships_.Append(entry.index, MembershipOf(entry));
    log_.Append(std::move(entry));
    if (is_conf_change) OnMembershipChanged();
  }
}

void Node::Impl::HandleAppendReply(const Message& m) {
  if (role_ != Role::kLeader) return;
  Follower* peer = FindPeer(m.from);
  if (peer == nullptr) return;
  peer->active = true;
  peer->news_can_wait = m.news_can_wait;
  flush_needed_ = true;
  if (m.reject) {
    // The follower's hint rules out entries of ours above it and of a later term; our own log
    // rules out those whose term is above the hint's. Together they skip whole terms at a time.
    Index candidate = log_.LastNotAbove(m.reject_hint, m.log_term).index;
    if (m.reject_hint < log_.start().index) candidate = m.reject_hint;
    peer->log.OnRefused(m.log_index, candidate);
    return;
  }
  if (m.log_index > log_.last_index()) {
    StopForMixedCopies("node " + std::to_string(m.from) + " has committed entries up to index " +
                       std::to_string(m.log_index) +
                       " and this node, which leads, has none above " +
                       std::to_string(log_.last_index()));
  }
  if (peer->log.OnAcknowledged(m.log_index)) MaybeCommit();
}

void Node::Impl::MaybeCommit() {
  Index index = QuorumValue(Deciding(), [this](NodeId id) -> uint64_t {
    if (id == id_) return log_.persisted_index();
    Follower* peer = FindPeer(id);
    return peer == nullptr ? 0 : peer->log.match_index();
  });
  // An entry of an earlier term on a majority can still be overwritten: only one of the own term
  // commits by counting, and takes those before it along (5.4.2).
  if (index <= commit_) return;
  if (log_.TermAt(index) != term_ && !Breaks(Fault::kCommitsOldTermByCounting)) return;
  SetCommit(index);
}

void Node::Impl::SetCommit(Index index) {
  if (index <= commit_) return;
  bool was_term_committed = IsTermCommitted();
  commit_ = index;
  if (role_ != Role::kLeader) return;
  flush_needed_ = true;
  while (!uncommitted_.empty() && uncommitted_.front().last <= commit_) {
    uncommitted_bytes_ -= uncommitted_.front().bytes;
    uncommitted_.pop_front();
  }
  if (!was_term_committed && IsTermCommitted()) {
    leader_reads_.OnTermCommitted(commit_);
    OnRoundsConfirmed();
  }
  OnMembershipCommitted();
}

void Node::Impl::HandleInstallSnapshot(const Message& m) {
  if (m.snapshot.index > commit_) return;  // The content travels outside of the node.
  Message reply;
  reply.type = MessageType::kAppendReply;
  reply.to = m.from;
  reply.log_index = commit_;
  SendAfterSync(std::move(reply));
}

void Node::Impl::OnSnapshotSent(NodeId id, bool ok, Index snapshot_index) {
  if (role_ != Role::kLeader) return;
  Follower* peer = FindPeer(id);
  if (peer != nullptr) peer->log.OnTransferEnded(ok ? snapshot_index : 0);
}

}  // namespace metastore::raft
