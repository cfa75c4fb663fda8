#include "replica/raft_driver.h"

#include <algorithm>

#include "raft/membership.h"
#include "raft/quorum.h"

namespace metastore::replica {
namespace {

// More elections without a winner have another cause, such as disks that cannot store a vote.
constexpr raft::Term kMaxSplitVotes = 8;

constexpr int64_t kWatchIntervalNs = 100'000'000;
// A forward link that breaks sooner than this, again and again, delivers nothing.
constexpr int64_t kSteadyLinkNs = 1'000'000'000;
// A peer that has received a snapshot needs a moment to stop asking for one.
constexpr int64_t kSnapshotPauseNs = 3'000'000'000;
constexpr size_t kPageBytes = 4096;
// A follower applies its entries at the latest when they are this old, or this large together.
constexpr int64_t kMaxGatherNs = 15'000'000;
constexpr size_t kMaxGatheredBytes = 64 << 10;
// A large write stalls each node it passes: the follower, the leader, the followers, and apply.
constexpr int64_t kStallsPerLargeWrite = 4;
// A node that has restarted knows neither how long syncs take nor for what its peers are waiting,
// so its requests allow for the slowest election that the defaults support.
constexpr int64_t kFirstElectionNs = 15'000'000'000;

// Whether steady links to a majority exist, and have not existed for kFirstElectionNs yet.
bool HasNewMajority(const raft::Node& node, const std::map<raft::NodeId, int64_t>& linked_since_ns,
                    int64_t now_ns) {
  const auto is_linked_for = [&](int64_t ns) {
    return raft::IsQuorum(node.membership(), [&](raft::NodeId id) {
      const auto link = linked_since_ns.find(id);
      return id == node.id() || (link != linked_since_ns.end() && now_ns - link->second >= ns);
    });
  };
  return is_linked_for(kSteadyLinkNs) && !is_linked_for(kFirstElectionNs);
}

}  // namespace

RaftDriver::RaftDriver(const DriverOptions& options, const raft::LogReader* log, int64_t now_ns,
                       DriverOutputs* out, PeerOutputs* peers, WorkOutputs* work)
    : options_(options),
      log_(log),
      out_(out),
      peers_(peers),
      work_(work),
      node_(options.raft, log),
      pending_(options.raft.id, options.incarnation),
      random_(options.seed),
      stamper_(options.raft.id, options.command_memory_bytes),
      now_ns_(now_ns),
      last_tick_ns_(now_ns),
      led_term_(options.raft.hard_state.term),
      added_(options.added),
      has_entered_(options.has_entered),
      meter_(options.raft.log_start.index, options.limits.meter_step_bytes,
             options.log_sector_bytes),
      compacted_(options.raft.log_start.index) {
  // What earlier runs left counts: or the log would grow with every restart.
  for (raft::Index next = compacted_ + 1; next <= options.raft.last_index;) {
    Result<std::vector<raft::Entry>> entries =
        log->Read(next, options.raft.last_index + 1, options.limits.log_read_bytes);
    CHECK_OK(entries.status());
    meter_.Add(*entries);
    next = entries->back().index + 1;
  }
  LookForOwnAddition();
  const raft::Membership& m = options.raft.membership;
  if (has_entered_ && m.voters.size() == 1 && m.voters[0] == options.raft.id &&
      m.voters_outgoing.empty()) {
    node_.Campaign();
  }
}

void RaftDriver::OnTime(int64_t now_ns, int64_t wall_ms) {
  CHECK_GE(now_ns, now_ns_);
  now_ns_ = now_ns;
  stamper_.OnTime(now_ns / 1'000'000, wall_ms);
  // Every tick that passed is counted, also after a pause: a leader that slept must find its
  // lease gone. More than any timeout makes no difference.
  int64_t missed = (now_ns - last_tick_ns_) / options_.tick_ns;
  if (missed > 0) stamper_.Update(node_.membership());
  int64_t enough = 4 * int64_t{options_.raft.election_ticks};
  if (missed > enough) last_tick_ns_ += (missed - enough) * options_.tick_ns;
  for (; last_tick_ns_ + options_.tick_ns <= now_ns; last_tick_ns_ += options_.tick_ns) {
    // A node that may not found a cluster still counts time once it has a term. Otherwise its
    // promise to a leader would never end, and it would not vote for a node that has a log.
    if (has_entered_ && (MayCampaign() || node_.term() > 0)) node_.Tick();
  }
  if (grace_ns_ > 0 && now_ns >= grace_until_ns_) {
    grace_ns_ = 0;
    node_.SetGrace(0);
  }
}

void RaftDriver::OnReport(raft::NodeId peer, int64_t wall_ms, uint64_t command_memory_bytes,
                          uint64_t lasting_bytes) {
  stamper_.OnReport(peer, wall_ms, command_memory_bytes, lasting_bytes);
  stamper_.Update(node_.membership());
}

bool RaftDriver::ExpectWrite(size_t bytes) {
  if (bytes < kLargeWriteBytes) return false;
  const int64_t stall_ns = static_cast<int64_t>(bytes) * kGraceNsPerByte;
  const int64_t until_ns = now_ns_ + kStallsPerLargeWrite * stall_ns;
  if (until_ns > grace_until_ns_) {
    grace_until_ns_ = until_ns;
    grace_ns_ = stall_ns;
    node_.SetGrace(static_cast<int>(grace_ns_ / options_.tick_ns));
  }
  return true;
}

uint8_t RaftDriver::MachineVersion() const {
  const uint8_t logged = std::max(stamper_.logged().machine_version, proposed_version_);
  if (logged == engine::kMachineVersion) return logged;
  // A founder that has not started yet does not hold a new cluster back.
  const uint8_t unheard = logged == 0 ? engine::kMachineVersion : engine::kOldestPeerVersion;
  return std::max(logged, out_->MachineVersion(std::max(logged, unheard)));
}

void RaftDriver::OnRaftMessage(raft::Message message) {
  const bool asks_for_vote =
      message.type == raft::MessageType::kPreVote || message.type == raft::MessageType::kVote;
  if (!may_found_ && asks_for_vote && message.log_index == 0 && node_.last_index() == 0) return;
  if (has_entered_) return node_.Step(std::move(message));
  switch (message.type) {
    case raft::MessageType::kPreVote:
    case raft::MessageType::kVote:
    case raft::MessageType::kTimeoutNow:
      return;
    default:
      node_.Step(std::move(message));
      LookForOwnAddition();
  }
}

bool RaftDriver::OnAdded(raft::Position added) {
  // A peer that is behind may mean an earlier member of this id, such as the founder that it was.
  if (added <= added_.value_or(raft::Position{})) return false;
  added_ = added;
  has_entered_ = false;
  LookForOwnAddition();
  return true;
}

void RaftDriver::LookForOwnAddition() {
  if (has_entered_ || !added_) return;
  const raft::Peer* self = raft::FindPeer(node_.membership(), options_.raft.id);
  has_entered_ = self != nullptr && self->added >= *added_;
}

void RaftDriver::OnForward(std::string batch) {
  if (node_.role() != raft::Role::kLeader) return;
  BatchHeader header;
  if (!ReadBatch(batch, &header).ok()) return;
  // A session ends when its node is removed; behind that a batch in the log would begin another.
  if (!raft::IsMember(node_.membership(), header.node)) return;
  node_.TellAtOnce(header.node);
  FollowLeader();  // the runs may be those of an earlier term
  if (IsRepeat(header)) return;
  forwarded_bytes_ += batch.size();
  forwarded_.push_back(std::move(batch));
}

// The state machine skips a batch that follows a gap, so that one has to be logged again. The batch
// that fills the gap starts a new run, which lets it through.
bool RaftDriver::IsRepeat(const BatchHeader& header) {
  ForwardedRun& run = forwarded_runs_[header.node];
  const bool continues = run.last_seq != 0 && header.incarnation == run.incarnation &&
                         header.seq >= run.first_seq && header.seq <= run.last_seq + 1;
  if (continues && header.seq <= run.last_seq) return true;
  run = {header.incarnation, continues ? run.first_seq : header.seq, header.seq};
  return false;
}

void RaftDriver::OnForwardLinkUp(raft::NodeId peer) {
  linked_since_ns_[peer] = now_ns_;
  if (peer == followed_leader_) pending_.Rewind();
}

void RaftDriver::SetRound(int64_t round_ns) {
  pace_.set_round_ns(round_ns);
  node_.SetRound(static_cast<int>(round_ns / options_.tick_ns));
}

void RaftDriver::OnActivity() {
  active_ns_ = now_ns_;
  OnProgress();
}

// Progress does nothing for the requests of a node that the leader does not hear.
void RaftDriver::OnProgress() {
  const auto link = linked_since_ns_.find(node_.leader());
  const bool is_heard = link != linked_since_ns_.end() && now_ns_ - link->second >= kSteadyLinkNs;
  if (is_heard || node_.role() == raft::Role::kLeader) pace_.OnProgress(now_ns_);
}

size_t RaftDriver::WindowBytes(bool apply_is_held) {
  const size_t delivered = pace_.DeliveredBytes(now_ns_);
  // Writes that can only fail should do so together, and not one window per request timeout.
  if (node_.leader() == raft::kNoNode) return SIZE_MAX;
  return options_.limits.least_window_bytes + delivered +
         (apply_is_held ? pending_.committed_bytes() : 0);
}

void RaftDriver::Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count) {
  if (body.size() > kMaxBatchBytes) {
    AnswerExpired({{lane, ticket, 0, BatchOutcome::kNotApplied}}, false);
    return;
  }
  pending_.Add(lane, ticket, std::move(body), count, now_ns_ + options_.request_timeout_ns);
}

void RaftDriver::Withdraw() {
  std::vector<ExpiredBatch> dropped;
  pending_.Withdraw(&dropped);
  AnswerExpired(dropped, false);
  Resend();
}

void RaftDriver::RequestRead(Lane lane, uint64_t ticket) {
  unasked_.push_back({lane, ticket, now_ns_ + options_.request_timeout_ns});
}

void RaftDriver::OnPersisted(uint64_t persist_number) {
  node_.OnPersisted(persist_number);
  while (!after_sync_.empty() && after_sync_.front().first <= persist_number) {
    for (raft::Message& m : after_sync_.front().second) Send(m);
    after_sync_.pop_front();
    --writes_under_way_;
    // Writes that share a sync end together.
    if (after_sync_.empty() || after_sync_.front().first > persist_number) {
      pace_.OnSync(now_ns_ - std::exchange(sync_began_ns_, now_ns_), now_ns_);
    }
  }
}

void RaftDriver::OnApplied(raft::Position position, uint64_t seq) {
  node_.OnApplied(position.index);
  if (position.index >= large_index_) large_index_ = 0;
  // The entries before a snapshot are applied first, and nothing can be committed meanwhile.
  if (installing_) OnActivity();
  std::vector<ExpiredBatch> none;
  const size_t before = pending_.bytes();
  pending_.OnApplied(seq, false, &none);
  pace_.OnDelivered(before - pending_.bytes());
}

void RaftDriver::OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t seq) {
  CHECK(installing_);
  CHECK(awaits_install_);
  installing_ = false;
  awaits_install_ = false;
  std::vector<ExpiredBatch> unknown;
  pending_.OnApplied(seq, true, &unknown);
  AnswerExpired(unknown, true);
  node_.OnApplied(snapshot.index);
  scanned_ = std::max(scanned_, snapshot.index);
  LookForOwnAddition();
  meter_.OnReplaced(snapshot.index);
  compacted_ = snapshot.index;
}

raft::Index RaftDriver::StaleSnapshotIndex() const {
  const raft::Config& start = options_.raft;
  if (!start.lacks_state) return node_.commit_index();
  // The log must continue the new state, which should not be older than the damaged one either.
  return std::max<raft::Index>({start.log_start.index, start.hard_state.commit_index, 1}) - 1;
}

bool RaftDriver::OnSnapshotReceived(const raft::SnapshotMetadata& snapshot) {
  if (awaits_install_) return false;
  awaits_install_ = options_.raft.lacks_state ? snapshot.index > StaleSnapshotIndex()
                                              : node_.RestoreSnapshot(snapshot);
  return awaits_install_;
}

void RaftDriver::OnSnapshotSent(raft::NodeId peer, bool ok, raft::Index index) {
  next_snapshot_ns_[peer] = now_ns_ + kSnapshotPauseNs + 2 * pace_.round_ns();
  node_.OnSnapshotSent(peer, ok, index);
}

// Raft does not know of this transfer, so the peer keeps receiving and acknowledging entries.
void RaftDriver::OnStateMissing(raft::NodeId peer) {
  if (node_.role() == raft::Role::kLeader && now_ns_ >= next_snapshot_ns_[peer]) SendSnapshot(peer);
}

void RaftDriver::SendSnapshot(raft::NodeId peer) {
  // A damaged log is no obstacle: it heals only after a commit, which may need this peer.
  if (state_is_damaged_ || options_.raft.lacks_state) return OnSnapshotSent(peer, false, 0);
  next_snapshot_ns_[peer] = INT64_MAX;
  work_->SendSnapshot(peer);
}

void RaftDriver::OnFlushed(raft::Position flushed, raft::Index keep_after) {
  // Keep log_retain_bytes behind the end; below that, whatever is durable in the state machine
  // may go. So may a damaged part.
  raft::Position upto = flushed;
  const raft::Index limit =
      std::max(meter_.LastBefore(options_.log_retain_bytes), log_->DamagedThrough());
  // The word that something is applied may come behind the word that it is flushed.
  upto.index = std::min({upto.index, limit, keep_after, node_.GetStatus().applied_index});
  if (upto.index <= compacted_) return;
  if (upto.index != flushed.index) {
    Result<raft::Term> term = log_->TermAt(upto.index);
    if (!term.ok()) return;
    upto.term = *term;
  }
  Result<raft::Membership> membership = node_.MembershipAt(upto.index);
  if (!membership.ok()) return;
  compacted_ = upto.index;
  work_->Compact(upto, *membership);
}

void RaftDriver::OnCompacted(raft::Index upto) {
  node_.OnCompacted(upto);
  meter_.OnTruncated(upto);
}

void RaftDriver::TransferLeadership(raft::NodeId target) {
  transferee_ = target;
  if (node_.role() == raft::Role::kLeader && !out_->DrainClients()) return;
  transferee_.reset();
  // Refused when this node does not lead: then there is nothing to hand over.
  (void)node_.TransferLeadership(target).ok();
}

void RaftDriver::PumpChanges() {
  if (now_ns_ - last_watch_ns_ >= kWatchIntervalNs) {
    last_watch_ns_ = now_ns_;
    if (leader_changes_ == 0 && node_.term() > 0 &&
        HasNewMajority(node_, linked_since_ns_, now_ns_)) {
      pace_.OnProgress(now_ns_);
    }
    ExpireReads();
    if (node_.role() == raft::Role::kLeader) WatchPeers();
  }
  if (transferee_) TransferLeadership(*transferee_);
  changes_.Pump(now_ns_);
}

void RaftDriver::WatchPeers() {
  if (now_ns_ - caught_up_ns_ >= 2 * pace_.round_ns()) {
    caught_up_ns_ = now_ns_;
    caught_up_at_ = std::exchange(next_caught_up_at_, node_.commit_index());
  }
  const raft::NodeStatus status = node_.GetStatus();
  std::map<raft::NodeId, raft::Index> before = std::exchange(watched_matches_, {});
  for (const raft::PeerStatus& peer : status.peers) {
    watched_matches_[peer.id] = peer.match_index;
    if (peer.learner || peer.match_index <= before[peer.id]) continue;
    // Acknowledging new entries is no progress: a minority can do that forever.
    const Result<raft::Term> term = node_.TermAt(peer.match_index);
    if (peer.match_index <= status.commit_index || (term.ok() && *term < status.term)) OnActivity();
  }
  PromoteLearners(status);
}

std::vector<raft::NodeId> RaftDriver::PeersBehind(const raft::NodeStatus& status) const {
  // A peer that still follows the log may be about to need a snapshot.
  const raft::Index least = std::max(caught_up_at_, compacted_);
  std::vector<raft::NodeId> behind;
  for (const raft::PeerStatus& peer : status.peers) {
    if (!peer.active || peer.state != "replicate" || peer.match_index < least) {
      behind.push_back(peer.id);
    }
  }
  return behind;
}

// Thesis 4.2.1: a server that would hold up commits joins the voters only when it has caught up.
void RaftDriver::PromoteLearners(const raft::NodeStatus& node_status) {
  const raft::Membership& current = node_.membership();
  raft::Membership target = current;
  for (const raft::PeerStatus& status : node_status.peers) {
    const raft::Peer* peer = raft::FindPeer(current, status.id);
    if (peer == nullptr || !peer->promote || !status.learner || !status.active) continue;
    if (caught_up_at_ == 0 || status.match_index < caught_up_at_) continue;
    // Before its log holds its own addition it votes for nobody, and may be needed as soon as it
    // counts.
    if (status.match_index < peer->added.index) continue;
    std::erase(target.learners, status.id);
    target.voters.push_back(status.id);
    for (raft::Peer& changed : target.peers) {
      if (changed.id == status.id) changed.promote = false;
    }
  }
  if (target == current) return;
  // Refused while another change is under way; the next look tries again.
  (void)node_.ProposeConfChange(target).ok();
}

void RaftDriver::Pump() {
  Pump(/*with_changes=*/true);
  if (node_.membership() != told_membership_) {
    told_membership_ = node_.membership();
    out_->OnMembership();
  }
}

void RaftDriver::PumpBriefly() { Pump(/*with_changes=*/false); }

void RaftDriver::Pump(bool with_changes) {
  // While a snapshot is installed it is not known here whose replies it swallows.
  if (!installing_) {
    std::vector<ExpiredBatch> expired;
    pending_.Expire(pace_.OverdueNs(now_ns_), &expired);
    AnswerExpired(expired, false);
  }
  // Obeying a Ready can make the next one possible (a proposal commits at once in a cluster of
  // one that has nothing to sync), so go on until nothing is left to do.
  do {
    FollowLeader();
    if (with_changes) PumpChanges();
    AskReads();
    // An entry's header and a node's own items depend on the state.
    if (!options_.raft.lacks_state) {
      ProposeWaiting();
      ForwardWaiting();
    }
    ObeyReady();
    if (gathered_.empty()) continue;
    const bool follows = node_.leader() != raft::kNoNode && node_.role() != raft::Role::kLeader;
    const bool is_awaited = AwaitsCommits() || gathered_.front().index <= granted_;
    if (!follows || is_awaited || gathered_bytes_ >= kMaxGatheredBytes) ApplyGathered();
  } while (!installing_ && node_.HasReady());
  if (!gathered_.empty() && now_ns_ - gathering_since_ns_ >= kMaxGatherNs) ApplyGathered();
  if (with_changes) ReadAhead();
  if (with_changes) PumpChanges();
  GrantConfirmedReads();
  int lease_ticks = node_.lease_remaining_ticks();
  int64_t lease_until = 0;
  if (lease_ticks == INT32_MAX) {
    lease_until = INT64_MAX;
  } else if (lease_ticks > 0) {
    lease_until = last_tick_ns_ + lease_ticks * options_.tick_ns;
  }
  out_->PublishCommit(node_.commit_index());
  out_->PublishLease(lease_until);
}

void RaftDriver::FollowLeader() {
  if (node_.role() != seen_role_ || node_.term() != followed_term_ ||
      node_.leader() != followed_leader_) {
    if (node_.leader() != followed_leader_ && node_.leader() != raft::kNoNode) ++leader_changes_;
    // A term begins only after a majority's pre-votes, so a split vote is no reason to give up.
    if (node_.leader() != raft::kNoNode) led_term_ = node_.term();
    const raft::Term elections = node_.term() - led_term_;
    if (node_.term() != followed_term_ && led_term_ != 0 && elections > 1 &&
        elections <= kMaxSplitVotes) {
      pace_.OnProgress(now_ns_);
    }
    if (node_.role() != seen_role_ || node_.leader() != followed_leader_) {
      out_->OnRoleChange(node_.role(), node_.term(), node_.leader());
    }
    if (node_.role() != seen_role_) caught_up_at_ = next_caught_up_at_ = 0;
    seen_role_ = node_.role();
    followed_term_ = node_.term();
    followed_leader_ = node_.leader();
    pending_.Rewind();
    forwarded_runs_.clear();
    next_snapshot_ns_.clear();
    stamper_.OnLeaderChange();
    proposed_version_ = 0;
    large_index_ = 0;
    if (seen_role_ != raft::Role::kLeader) {
      // Their nodes see the same change and send them again, to the right leader.
      forwarded_.clear();
      forwarded_bytes_ = 0;
    }
    for (auto& [context, reads] : asked_) {
      unasked_.insert(unasked_.end(), reads.begin(), reads.end());
    }
    asked_.clear();
  }
}

void RaftDriver::ProposeWaiting() {
  if (large_index_ != 0 && scanned_ >= large_index_) {
    // Apply cannot finish before its verdict is logged, along with this node's earlier batches.
    const bool blocks_apply = verdict_ && pending_.HoldsUnsent(*verdict_);
    // A slow apply must not make the waiting batches time out. One may be a follower's kill.
    const bool is_overdue = now_ns_ - committed_ns_ > options_.request_timeout_ns / 2;
    if (blocks_apply || is_overdue) large_index_ = 0;
  }
  // One entry write at a time: what arrives during its fsync makes up the next entry.
  if (node_.role() != raft::Role::kLeader || AwaitsSync() || large_index_ != 0) return;
  if (writes_under_way_ >= options_.limits.unsynced_writes) return;
  if (!stamper_.MayStamp(node_.term())) return;
  if (node_.membership_index() != proposers_at_) DropStrangers();
  const std::string* own = may_propose_own_ ? pending_.Next() : nullptr;
  if (own == nullptr && forwarded_.empty()) return;
  std::string entry;
  // It is not to move while it grows.
  const size_t max_bytes = options_.limits.entry_bytes;
  entry.reserve(std::min(pending_.WaitingBytes(max_bytes) + forwarded_bytes_, max_bytes) +
                kMaxEntryHeaderBytes);
  const uint8_t version = MachineVersion();
  const engine::LogTime time = stamper_.Now();
  BeginEntry(time.now_ms, random_.Next(), &entry, script_limits_, version, time.expiry_offset_ms,
             stamper_.CommandMemoryBytes(node_.membership()));
  const size_t empty = entry.size();
  // Own and forwarded batches take turns, so that no node starves. So does the first place, which
  // is the only one that a large batch fits.
  size_t own_taken = 0, forwarded_taken = 0;
  while (own != nullptr || forwarded_taken < forwarded_.size()) {
    const bool is_own_turn = own_taken < forwarded_taken + (own_go_first_ ? 1 : 0);
    bool take_own = own != nullptr && (is_own_turn || forwarded_taken == forwarded_.size());
    const std::string& batch = take_own ? *own : forwarded_[forwarded_taken];
    if (entry.size() > empty && entry.size() + batch.size() > max_bytes) break;
    entry += batch;
    if (take_own) {
      pending_.Advance();
      ++own_taken;
      own = pending_.Next();
    } else {
      ++forwarded_taken;
    }
  }
  // The log's cache keeps it, and not the room for a large batch that did not fit.
  if (entry.capacity() > 2 * entry.size() + kPageBytes) entry.shrink_to_fit();
  const bool is_large = entry.size() >= std::max(kLargeWriteBytes, options_.limits.forwarded_bytes);
  if (!node_.Propose(std::make_shared<const std::string>(std::move(entry))).ok()) {
    // Leadership is being handed over, or too much is uncommitted: nothing entered the log.
    pending_.Rewind(own_taken);
    return;
  }
  if (is_large) large_index_ = node_.last_index();
  stamper_.OnProposed(time);
  proposed_version_ = version;
  own_go_first_ = !own_go_first_;
  for (; forwarded_taken > 0; --forwarded_taken) {
    forwarded_bytes_ -= forwarded_.front().size();
    forwarded_.pop_front();
  }
}

// What came before a change may not enter the log behind it: see OnForward.
void RaftDriver::DropStrangers() {
  const raft::Membership& membership = node_.membership();
  proposers_at_ = node_.membership_index();
  forwarded_runs_.clear();
  may_propose_own_ = raft::IsMember(membership, options_.raft.id);
  std::erase_if(forwarded_, [this, &membership](const std::string& batch) {
    BatchHeader header;
    CHECK_OK(ReadBatch(batch, &header));
    if (raft::IsMember(membership, header.node)) return false;
    forwarded_bytes_ -= batch.size();
    return true;
  });
}

void RaftDriver::RetryForwards() {
  if (!pending_.awaits_leader()) {
    forward_progress_ns_ = now_ns_;
    return;
  }
  const int64_t wait_ns =
      forward_retry_ns_ + 3 * pace_.round_ns() + kStallsPerLargeWrite * grace_ns_;
  if (now_ns_ - forward_progress_ns_ < wait_ns) return;
  forward_progress_ns_ = now_ns_;
  // The link has not even sent the first copy yet.
  if (!peers_->MayForward(followed_leader_, kMaxBatchBytes)) return;
  forward_retry_ns_ = std::min(2 * forward_retry_ns_, kMaxForwardRetryNs);
  pending_.Rewind();
}

void RaftDriver::ForwardWaiting() {
  if (followed_leader_ == raft::kNoNode || followed_leader_ == options_.raft.id) return;
  // A leader takes nothing from strangers, so what is not handed over is certainly not applied.
  if (!has_entered_) return;
  RetryForwards();
  std::vector<raft::Payload> batches;
  size_t bytes = 0;
  while (const std::string* batch = pending_.Next()) {
    // A full link would drop the batch, and every retry starts from the oldest uncommitted one.
    if (!peers_->MayForward(followed_leader_, bytes + batch->size())) {
      forward_progress_ns_ = now_ns_;
      break;
    }
    bytes += batch->size();
    batches.push_back(pending_.Advance());
    if (bytes >= options_.limits.forward_frame_bytes) {
      peers_->SendForward(followed_leader_, std::move(batches));
      batches.clear();
      bytes = 0;
    }
  }
  if (!batches.empty()) peers_->SendForward(followed_leader_, std::move(batches));
}

// Raft itself repeats a request until it is answered or refused, and accepts a late answer.
void RaftDriver::AskReads() {
  if (unasked_.empty() || node_.leader() == raft::kNoNode || now_ns_ < ask_reads_ns_) return;
  const uint64_t context = next_context_++;
  asked_[context] = std::exchange(unasked_, {});
  node_.ReadIndex(context);
}

void RaftDriver::ExpireReads() {
  const auto refuse = [this, overdue_ns = pace_.OverdueNs(now_ns_)](const Read& read) {
    if (read.deadline_ns > overdue_ns) return false;
    out_->RefuseRead(read.lane, read.ticket);
    return true;
  };
  std::erase_if(unasked_, refuse);
  for (auto& [context, reads] : asked_) std::erase_if(reads, refuse);
  std::erase_if(asked_, [](const auto& round) { return round.second.empty(); });
  std::erase_if(confirmed_, [&refuse](const auto& waiting) { return refuse(waiting.second); });
}

void RaftDriver::FinishReads(const std::vector<raft::ReadState>& states) {
  for (const raft::ReadState& state : states) {
    const auto round = asked_.extract(state.context);
    if (round.empty()) continue;
    if (state.index == 0) ask_reads_ns_ = now_ns_ + options_.tick_ns;
    for (const Read& read : round.mapped()) {
      if (state.index == 0) unasked_.push_back(read);
      if (state.index != 0) confirmed_.emplace_back(state.index, read);
    }
  }
}

void RaftDriver::GrantConfirmedReads() {
  // What is committed here will be applied here. What is not may never come, if the leader is cut
  // off meanwhile: such a read waits here, where it has a deadline.
  std::erase_if(confirmed_, [this](const std::pair<raft::Index, Read>& waiting) {
    if (waiting.first > node_.commit_index()) return false;
    granted_ = std::max(granted_, waiting.first);
    work_->GrantRead(waiting.first, waiting.second.lane, waiting.second.ticket);
    return true;
  });
}

void RaftDriver::ObeyReady() {
  if (installing_ || (!held_ && !node_.HasReady())) return;
  raft::Ready ready = held_ ? std::move(*held_) : node_.TakeReady();
  if (ready.snapshot && !held_) {
    // The state comes first: a crash in between leaves a state machine ahead of the log, which
    // start-up repairs; the other way round would lose the entries the snapshot stands for.
    installing_ = true;
    if (!gathered_.empty()) ApplyGathered();
    work_->Install(*ready.snapshot);
    held_ = std::move(ready);
    return;
  }
  held_.reset();
  for (raft::Message& m : ready.messages) {
    if (m.type == raft::MessageType::kInstallSnapshot) {
      SendSnapshot(m.to);
    } else {
      Send(m);
    }
  }
  if (ready.persist_number != 0) {
    meter_.Add(ready.entries);
    if (!out_->OnAppended(ready.entries)) awaited_write_ = ready.persist_number;
    engine::LogWrite write;
    write.hard_state = ready.hard_state;
    write.entries = std::move(ready.entries);
    write.snapshot = ready.snapshot;
    if (writes_under_way_++ == 0) sync_began_ns_ = now_ns_;
    after_sync_.emplace_back(ready.persist_number, std::move(ready.messages_after_sync));
    work_->Write(ready.persist_number, std::move(write));
  } else {
    // Nothing to write, but earlier writes may be under way that these depend on.
    if (after_sync_.empty()) {
      for (raft::Message& m : ready.messages_after_sync) Send(m);
    } else {
      auto& waiting = after_sync_.back().second;
      waiting.insert(waiting.end(), ready.messages_after_sync.begin(),
                     ready.messages_after_sync.end());
    }
  }
  if (!ready.committed.empty()) {
    for (const raft::Entry& entry : ready.committed) {
      OnCommitted(entry);
      gathered_bytes_ += entry.Size();
    }
    out_->PublishCommit(node_.commit_index());
    if (gathered_.empty()) {
      gathered_ = std::move(ready.committed);
      gathering_since_ns_ = now_ns_;
    } else {
      std::ranges::move(ready.committed, std::back_inserter(gathered_));
    }
  }
  FinishReads(ready.read_states);
}

void RaftDriver::ApplyGathered() {
  gathered_bytes_ = 0;
  work_->Apply(std::exchange(gathered_, {}));
}

int64_t RaftDriver::IdleUntilNs() const {
  const auto is_sent_snapshot = [](const auto& peer) { return peer.second == INT64_MAX; };
  const bool has_work = pending_.size() > 0 || !forwarded_.empty() || !unasked_.empty() ||
                        transferee_ || awaits_install_ || grace_ns_ > 0 || !changes_.empty() ||
                        std::ranges::any_of(next_snapshot_ns_, is_sent_snapshot);
  const int ticks = has_work ? 0 : node_.IdleTicks();
  return ticks == 0 ? 0 : last_tick_ns_ + ticks * options_.tick_ns;
}

// Raft hands out only so much beyond what is applied. Nothing else may wait for that: apply itself
// may need a verdict from a later entry, which a new leader cannot stamp before it has seen all.
void RaftDriver::ReadAhead() {
  if (installing_ || scanned_ >= node_.commit_index() || options_.raft.lacks_state) return;
  if (!gathered_.empty()) ApplyGathered();
  const std::vector<raft::Entry> entries =
      node_.ReadCommitted(scanned_ + 1, options_.limits.log_read_bytes);
  for (const raft::Entry& entry : entries) OnCommitted(entry);
  if (!entries.empty()) work_->LookAhead(entries);
}

void RaftDriver::OnCommitted(const raft::Entry& entry) {
  if (entry.index <= scanned_) return;
  scanned_ = entry.index;
  committed_ns_ = now_ns_;
  OnProgress();
  const bool knew_no_entry = stamper_.logged().machine_version == 0;
  stamper_.OnCommitted(entry);
  // A time that was guessed without the log must be corrected before the next entry is stamped.
  if (knew_no_entry) stamper_.Update(node_.membership());
  if (pending_.size() == 0 || entry.type != raft::EntryType::kNormal) return;
  EntryReader reader(entry.Data());
  if (entry.Data().empty() || !reader.ReadHeader().ok()) return;
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    if (header.node != options_.raft.id || header.incarnation != options_.incarnation) continue;
    if (!pending_.OnCommitted(header.seq)) continue;
    forward_progress_ns_ = now_ns_;
    forward_retry_ns_ = kForwardRetryNs;
  }
}

void RaftDriver::Send(raft::Message& message) {
  if (message.type == raft::MessageType::kPreVote && !MayCampaign()) return;
  if (message.type == raft::MessageType::kAppendReply) message.news_can_wait = !AwaitsCommits();
  peers_->SendRaft(message);
}

bool RaftDriver::AwaitsCommits() const {
  return pending_.size() > 0 || !unasked_.empty() || !asked_.empty() || !confirmed_.empty() ||
         work_->HasListeners();
}

void RaftDriver::AnswerExpired(const std::vector<ExpiredBatch>& expired, bool lost) {
  for (const ExpiredBatch& batch : expired) {
    BatchReply reply;
    reply.ticket = batch.ticket;
    reply.outcome = batch.outcome;
    if (lost || batch.seq == 0) {
      out_->Answer(batch.lane, std::move(reply));
    } else {
      work_->Abandon(batch.seq, batch.lane, std::move(reply));
    }
  }
}

void RaftDriver::Abandon() {
  changes_.Abandon();
  std::vector<ExpiredBatch> expired;
  pending_.ExpireAll(&expired);
  AnswerExpired(expired, false);
  for (auto& [context, reads] : asked_) {
    unasked_.insert(unasked_.end(), reads.begin(), reads.end());
  }
  asked_.clear();
  for (const auto& [index, read] : confirmed_) unasked_.push_back(read);
  confirmed_.clear();
  for (const Read& read : unasked_) out_->RefuseRead(read.lane, read.ticket);
  unasked_.clear();
}

}  // namespace metastore::replica
