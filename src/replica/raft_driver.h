// RaftDriver: the raft role as a single-threaded state machine around raft::Node. It turns
// waiting batches into entries, follows the leader with what is pending, pairs reads with read
// points, and obeys each Ready in its order. It has no thread, clock or socket: time comes in,
// work goes out through three interfaces, so that a simulator runs it as it is.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "machine/membership_change.h"
#include "machine/proposal.h"
#include "raft/node.h"
#include "replica/entry_stamper.h"
#include "replica/log_meter.h"
#include "replica/membership_changes.h"
#include "replica/open_requests.h"
#include "replica/pace.h"
#include "replica/pending.h"
#include "replica/replica.h"
#include "wal/log_store.h"

namespace metastore::replica {

// Only the simulators change these. The cluster must make progress with any positive values.
struct DriverLimits {
  size_t entry_bytes = kMaxEntryBytes;
  // Of forwarded batches that wait for the leader's next entries. Past it the forward connections
  // are not read. An entry of this size holds up the next ones (large_index_).
  size_t forwarded_bytes = 128 << 20;
  size_t forward_frame_bytes = 1 << 20;  // a Forward message carries about this much
  size_t log_read_bytes = 4 << 20;       // of one read of the log by the raft role
  uint64_t meter_step_bytes = 1 << 20;   // the log's size is known, and it is cut, in such steps
  size_t changes = 64;                   // of the membership that are in progress
  size_t least_window_bytes = 2 << 20;   // see RaftDriver::WindowBytes
  size_t overdue_requests = kMaxOverdueRequests;
  size_t unsynced_writes = 256;  // of a leader's entries that hold only messages
};

struct DriverOptions {
  raft::Config raft;
  DriverLimits limits;
  uint64_t incarnation = 0;
  int64_t tick_ns = 10'000'000;
  int64_t request_timeout_ns = 5'000'000'000;
  int64_t cut_off_timeout_ns = INT64_MAX;  // replaces it while this node reaches no majority
  // The log keeps this much behind what is applied, for followers that fell back.
  uint64_t log_retain_bytes = 64 << 20;
  // An entry counts for at least this much: the log pads each write to a physical sector.
  uint64_t log_sector_bytes = 0;
  uint64_t seed = 0;
  // The entry that added the member whose disk this is, {0, 0} of a founder. Nothing: nobody has
  // said so far.
  std::optional<raft::Position> added = raft::Position{};
  bool has_entered = true;  // its log has held that entry
  script::Limits script_limits;
  uint64_t command_memory_bytes = 0;  // this node's; the smallest member's goes into entries
};

// A batch must fit into one frame between peers, together with what else is in it. A larger one is
// answered kNotApplied.
inline constexpr size_t kMaxBatchBytes = size_t{1000} << 20;

// A follower whose forwarded batches show no progress for this long, and three rounds, hands them
// over again: a transport may drop a frame without breaking its link. Doubles up to
// kMaxForwardRetryNs.
inline constexpr int64_t kForwardRetryNs = 500'000'000;
inline constexpr int64_t kMaxForwardRetryNs = 8'000'000'000;

// Copying a batch or entry of this size stalls the raft role noticeably. Timeouts then allow this
// much time per byte, about a second for 64 MB.
inline constexpr size_t kLargeWriteBytes = 8 << 20;
inline constexpr int64_t kGraceNsPerByte = 15;

// What the driver sends to other nodes.
class PeerOutputs : public ChangeOutputs {
 public:
  virtual void SendRaft(const raft::Message& message) = 0;
  // Whether the link to the leader would take batches of this total size now.
  virtual bool MayForward(raft::NodeId leader, size_t bytes) = 0;
  virtual void SendForward(raft::NodeId leader, std::vector<raft::Payload> batches) = 0;
};

// What it asks of this node's log and state machine.
class WorkOutputs {
 public:
  virtual ~WorkOutputs() = default;
  // One durable write; writes are made in the order of the calls. Answered by OnPersisted.
  virtual void Write(uint64_t persist_number, engine::LogWrite write) = 0;
  // Answered by OnApplied.
  virtual void Apply(std::vector<raft::Entry> entries) = 0;
  // Committed entries that Apply gets only later, because too many are unapplied.
  virtual void LookAhead(const std::vector<raft::Entry>& /*entries*/) {}
  // Grant the read when `index` is applied.
  virtual void GrantRead(raft::Index index, Lane lane, uint64_t ticket) = 0;
  // The batch may be applied at this moment, so the apply role decides whether `reply` is its
  // answer (StateMachine::Abandon).
  virtual void Abandon(uint64_t seq, Lane lane, BatchReply reply) = 0;
  // The peer's next entry is cut; send it a snapshot, then say OnSnapshotSent.
  virtual void SendSnapshot(raft::NodeId peer) = 0;
  // Make the received snapshot the state; then OnInstalled.
  virtual void Install(const raft::SnapshotMetadata& snapshot) = 0;
  virtual void Compact(raft::Position upto, const raft::Membership& membership) = 0;
  // Clients of this node are to hear of what others write or publish.
  virtual bool HasListeners() const = 0;
};

// What it reports to the rest of the raft role.
class DriverOutputs {
 public:
  virtual ~DriverOutputs() = default;
  virtual void RefuseRead(Lane lane, uint64_t ticket) = 0;
  // The only answer of a batch that is in no log, or whose replies are lost in a snapshot.
  virtual void Answer(Lane lane, BatchReply reply) = 0;
  // What local readers need: the commit index their View must hold, told before anybody can hear
  // of the entries below it, and the boot time until which this node surely leads.
  virtual void PublishCommit(raft::Index commit_index) = 0;
  virtual void PublishLease(int64_t lease_until_ns) = 0;
  // The membership in force has changed. It need not be committed yet.
  virtual void OnMembership() = 0;
  virtual void OnRoleChange(raft::Role role, raft::Term term, raft::NodeId leader) = 0;
  // The newest version of the state machine that all members know, taking `unheard` for those
  // that have not said.
  virtual uint8_t MachineVersion(uint8_t unheard) const = 0;
  // See HeldMessages::OnAppended.
  virtual bool OnAppended(const std::vector<raft::Entry>& /*entries*/) { return false; }
  // See Handover::Drain.
  virtual bool DrainClients() { return true; }
};

class RaftDriver {
 public:
  RaftDriver(const DriverOptions& options, const raft::LogReader* log, int64_t now_ns,
             DriverOutputs* out, PeerOutputs* peers, WorkOutputs* work);

  // --- what happens; each may be called any number of times before a Pump ----------------------
  void OnTime(int64_t now_ns, int64_t wall_ms);
  // Call OnTime before it, with a time read after the message had arrived. Otherwise the ticks of a
  // pause would be counted behind a heartbeat that came during it: this node would confirm the
  // leader's lease and then think it silent for the whole pause, and elect another.
  void OnRaftMessage(raft::Message message);
  // A peer takes this node for the member that `added` brought. False: that is nothing new. Until
  // its own log holds that entry, a node neither votes nor campaigns: its disk remembers nothing of
  // an earlier member of this id, whose votes and entries others may still count on, and the log
  // that it is catching up with may call it the only voter.
  bool OnAdded(raft::Position added);
  const std::optional<raft::Position>& added() const { return added_; }
  bool has_entered() const { return has_entered_; }
  // Batches that a peer forwarded. Dropped unless this node leads: the peer sends them again.
  void OnForward(std::string batch);
  // A write of that size is about to be copied. True: it is large, and peers should hear so first:
  // Pump and send before going on.
  bool ExpectWrite(size_t bytes);
  // A peer's periodic report; call OnTime before it. A leader proposes nothing until a majority has
  // reported.
  void OnReport(raft::NodeId peer, int64_t wall_ms, uint64_t command_memory_bytes,
                uint64_t lasting_bytes = 0);
  void OnSilence(raft::NodeId peer) { stamper_.OnSilence(peer); }
  // At start, after OnTime, and before OnInstalled: see EntryStamper::OnState.
  void OnState(const engine::View& state) { stamper_.OnState(state); }
  // While false, a node with an empty log neither campaigns nor votes for another such node.
  void SetMayFound(bool may_found) { may_found_ = may_found; }
  void OnForwardLinkUp(raft::NodeId peer);
  void OnForwardLinkDown(raft::NodeId peer) { linked_since_ns_.erase(peer); }
  // See Pace.
  void SetRound(int64_t round_ns);
  void SetCutOff(bool is_cut_off) { pace_.set_cut_off(is_cut_off); }
  // Something that commits may be waiting for has advanced here: a large frame, or a voter that is
  // catching up.
  void OnActivity();
  // The cluster has advanced, so requests keep waiting.
  void OnProgress();
  // See raft::Node::OnDisconnected. Call OnTime before it.
  void OnDisconnected(raft::NodeId peer) { node_.OnDisconnected(peer); }
  void Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count);
  // A verdict is proposed again and again until it takes effect. Copies of one that is still
  // pending would pile up faster than a slow cluster commits them.
  void SubmitVerdict(std::string body) {
    verdict_ = body;
    if (!pending_.Holds(body)) Submit(kNoLane, 0, std::move(body), 1);
  }
  // The leader has dropped what this node forwarded.
  void Resend() {
    if (node_.role() != raft::Role::kLeader) pending_.Rewind();
  }
  // The same, and the clients' batches may be too old to run (Pending::Withdraw).
  void Withdraw();
  void RequestRead(Lane lane, uint64_t ticket);
  void OnPersisted(uint64_t persist_number);
  // `seq`: what the state machine holds of this node's session.
  void OnApplied(raft::Position position, uint64_t seq);
  void OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t seq);
  // Snapshots up to this index are of no use.
  raft::Index StaleSnapshotIndex() const;
  // A complete copy lies ready. False: it is not wanted. True: it will be installed, and its files
  // must stay as they are until OnInstalled. A node that lacks its state does not install it, but
  // is to be restarted on it.
  bool OnSnapshotReceived(const raft::SnapshotMetadata& snapshot);
  bool awaits_install() const { return awaits_install_; }
  void OnSnapshotSent(raft::NodeId peer, bool ok, raft::Index index);
  // Call it at intervals while the peer reports that it lacks its state.
  void OnStateMissing(raft::NodeId peer);
  void set_state_is_damaged(bool is_damaged) { state_is_damaged_ = is_damaged; }
  StateHealth state_health() const {
    if (options_.raft.lacks_state) return StateHealth::kMissing;
    // A damaged log counts too, so that the node steps aside and no other member stops.
    return state_is_damaged_ || log_->DamagedThrough() != 0 ? StateHealth::kDamaged
                                                            : StateHealth::kSound;
  }
  // The state machine is durable up to `flushed`. Entries behind `keep_after` are needed still.
  void OnFlushed(raft::Position flushed, raft::Index keep_after);
  void OnCompacted(raft::Index upto);
  // Includes the time in which the clients' writes are drained.
  bool IsTransferring() const { return transferee_ || node_.GetStatus().transferring_leadership; }
  // See raft::Node for these four.
  void TransferLeadership(raft::NodeId target);
  void SetSuccessor(raft::NodeId successor) { node_.SetSuccessor(successor); }
  void Resign(raft::NodeId successor) { node_.Resign(successor); }
  void SetDeferral(raft::Deferral deferral) { node_.SetDeferral(deferral); }
  // Of each script in the entries to come, while this node leads.
  void set_script_limits(const script::Limits& limits) { script_limits_ = limits; }
  const script::Limits& script_limits() const { return script_limits_; }
  void set_command_memory_bytes(uint64_t bytes, uint64_t lasting_bytes) {
    stamper_.set_own_command_memory_bytes(bytes, lasting_bytes);
  }
  void Resize(size_t cache_bytes, size_t max_unapplied_bytes, size_t forwarded_bytes) {
    node_.Resize(cache_bytes, max_unapplied_bytes);
    options_.limits.forwarded_bytes = forwarded_bytes;
  }
  // Exactly one AnswerChange with (origin, ticket) comes of it, within the request timeout. The
  // origin is this node or a peer that took this one for the leader.
  void ChangeMembership(raft::NodeId origin, uint64_t ticket, MembershipChange change) {
    changes_.Add(origin, ticket, std::move(change), now_ns_);
  }
  // Appends the change now or fails. Unlike ChangeMembership, it never waits for another leader.
  Status ProposeMembership(raft::Membership target) {
    return node_.ProposeConfChange(std::move(target)).status();
  }
  // The leader's answer to a SendChange.
  void OnChangeAnswer(uint64_t ticket, const ChangeResult& result) {
    changes_.OnAnswer(ticket, result);
  }

  // Does what the above made possible. Call at the end of each turn of the loop.
  void Pump();
  // The same, but changes of the membership, and telling of them, are left to the next Pump.
  void PumpBriefly();

  // When the next Pump is due if nothing happens. 0: there is work, which needs one at each tick.
  int64_t IdleUntilNs() const;

  // Answers everything unanswered, at shutdown.
  void Abandon();

  // Of the log behind `index`, about; what is cut does not count.
  uint64_t LogBytesBehind(raft::Index index) const {
    return meter_.BytesAfter(index, node_.last_index());
  }
  // What this node's clients should have unanswered at most. With `apply_is_held`, what is
  // committed does not count, since the links can work ahead.
  size_t WindowBytes(bool apply_is_held);
  // There was activity within `ns`, and no commit by which the other nodes could notice it.
  bool IsActiveWithoutCommits(int64_t ns) const {
    return now_ns_ - active_ns_ < ns && now_ns_ - committed_ns_ >= ns;
  }
  // As the leader: the peers that could not help to commit a new entry soon.
  std::vector<raft::NodeId> PeersBehind(const raft::NodeStatus& status) const;
  const Pace& pace() const { return pace_; }
  bool WantsForwards() const {
    return forwarded_bytes_ < options_.limits.forwarded_bytes && large_index_ == 0;
  }
  const raft::Node& node() const { return node_; }
  const Pending& pending() const { return pending_; }
  uint64_t leader_changes() const { return leader_changes_; }
  // Whether a write in flight holds more than messages, whose publishers need not wait for it.
  bool AwaitsSync() const {
    return !after_sync_.empty() && after_sync_.front().first <= awaited_write_;
  }
  // How long the sync in flight has taken so far.
  int64_t SyncingNs() const { return writes_under_way_ > 0 ? now_ns_ - sync_began_ns_ : 0; }
  int64_t grace_ns() const { return grace_ns_; }
  const EntryStamper& stamper() const { return stamper_; }
  // Of the next entry. It never falls below that of an earlier one.
  uint8_t MachineVersion() const;
  // This node's estimate of the expiry clock.
  int64_t ExpiryClockMs() const { return stamper_.Now().now_ms; }

 private:
  struct Read {
    Lane lane;
    uint64_t ticket;
    int64_t deadline_ns;
  };

  // Consecutive batches of one session that this leader has accepted in its term.
  struct ForwardedRun {
    uint64_t incarnation = 0;
    uint64_t first_seq = 0;
    uint64_t last_seq = 0;
  };

  void Pump(bool with_changes);
  bool MayCampaign() const { return may_found_ || node_.last_index() > 0; }
  void LookForOwnAddition();
  bool IsRepeat(const BatchHeader& header);
  void FollowLeader();
  void PumpChanges();
  void WatchPeers();
  void PromoteLearners(const raft::NodeStatus& status);
  void ProposeWaiting();
  void DropStrangers();
  void RetryForwards();
  void ForwardWaiting();
  void AskReads();
  void ExpireReads();
  void ReadAhead();
  void OnCommitted(const raft::Entry& entry);
  void ObeyReady();
  void ApplyGathered();
  void SendSnapshot(raft::NodeId peer);
  void Send(raft::Message& message);
  // Somebody at this node waits to hear of what is committed.
  bool AwaitsCommits() const;
  void FinishReads(const std::vector<raft::ReadState>& states);
  void GrantConfirmedReads();
  void AnswerExpired(const std::vector<ExpiredBatch>& expired, bool lost);

  DriverOptions options_;
  script::Limits script_limits_ = options_.script_limits;
  const raft::LogReader* const log_;
  DriverOutputs* const out_;
  PeerOutputs* const peers_;
  WorkOutputs* const work_;
  raft::Node node_;
  Pending pending_;
  Random random_;
  EntryStamper stamper_;

  int64_t now_ns_;
  int64_t last_tick_ns_;
  int64_t ask_reads_ns_ = 0;  // not before then, after a refusal

  Pace pace_{options_.request_timeout_ns, options_.cut_off_timeout_ns};
  raft::Index scanned_ = options_.raft.applied_index;  // OnCommitted has seen the entries up to it
  int64_t committed_ns_ = 0;
  int64_t active_ns_ = 0;
  int64_t sync_began_ns_ = 0;
  std::map<raft::NodeId, int64_t> linked_since_ns_;  // the forward links that are up
  std::map<raft::NodeId, raft::Index> watched_matches_;

  raft::NodeId followed_leader_ = raft::kNoNode;
  raft::Term followed_term_ = 0;
  raft::Role seen_role_ = raft::Role::kFollower;
  uint64_t leader_changes_ = 0;
  raft::Term led_term_;  // the last one in which a leader was known, or that of the start

  std::optional<raft::Position> added_;
  bool has_entered_;
  bool may_found_ = true;

  MembershipChanges changes_{
      &node_, &pace_, peers_, options_.request_timeout_ns, options_.limits.changes, [this] {
        return out_->DrainClients();
      }};
  std::optional<raft::NodeId> transferee_;  // until the clients are drained
  std::optional<raft::Membership> told_membership_;
  // A peer has caught up if it holds `caught_up_at_`, which was committed at least two rounds ago.
  raft::Index caught_up_at_ = 0;
  raft::Index next_caught_up_at_ = 0;
  int64_t caught_up_ns_ = 0;
  int64_t last_watch_ns_ = 0;

  std::deque<std::string> forwarded_;
  size_t forwarded_bytes_ = 0;
  std::map<raft::NodeId, ForwardedRun> forwarded_runs_;
  // The membership for which forwarded_ and this node's own batches were looked through.
  raft::Index proposers_at_ = UINT64_MAX;
  bool may_propose_own_ = false;
  bool own_go_first_ = true;
  // A large entry that this leader has not applied yet, or 0. Each node holds it several times, so
  // no further batch is read or proposed meanwhile.
  raft::Index large_index_ = 0;
  std::optional<std::string> verdict_;  // the last one that this node submitted
  uint8_t proposed_version_ = 0;        // of this leader's last entry

  int64_t forward_progress_ns_ = 0;
  int64_t forward_retry_ns_ = kForwardRetryNs;

  uint64_t writes_under_way_ = 0;
  uint64_t awaited_write_ = 0;  // the persist number of the last one for AwaitsSync
  int64_t grace_ns_ = 0;        // added to timeouts while a large write is in flight
  int64_t grace_until_ns_ = 0;
  std::deque<std::pair<uint64_t, std::vector<raft::Message>>> after_sync_;
  // While a snapshot is installed no Ready is taken: its write must come behind the install.
  bool installing_ = false;
  bool awaits_install_ = false;
  std::optional<raft::Ready> held_;
  // Committed entries that apply has not been given yet. A follower on which nobody waits for them
  // wakes apply once for many.
  std::vector<raft::Entry> gathered_;
  size_t gathered_bytes_ = 0;
  int64_t gathering_since_ns_ = 0;
  raft::Index granted_ = 0;  // a read may be granted before its entries are in the local log
  bool state_is_damaged_ = false;
  // When OnStateMissing may start the next transfer to each peer.
  std::map<raft::NodeId, int64_t> next_snapshot_ns_;

  uint64_t next_context_ = 1;
  std::vector<Read> unasked_;
  std::map<uint64_t, std::vector<Read>> asked_;
  // Confirmed, but what they must see is not known here to be committed.
  std::vector<std::pair<raft::Index, Read>> confirmed_;

  LogMeter meter_;
  raft::Index compacted_ = 0;
};

}  // namespace metastore::replica
