// Replica: one node's share of the replicated state machine, as the server sees it. Commands go in
// as batches and come back as replies in order; reads ask for permission and then use a View.
// Behind it run the raft, log and apply roles.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/histogram.h"
#include "base/latency_events.h"
#include "base/status.h"
#include "engine/core/events.h"
#include "engine/engine.h"
#include "machine/batch.h"
#include "machine/membership_change.h"
#include "machine/space_limit.h"
#include "machine/topology.h"
#include "raft/types.h"
#include "replica/freshness.h"
#include "replica/intake/intake.h"
#include "replica/placement.h"
#include "replica/state_health.h"
#include "script/arena.h"

namespace metastore::replica {

namespace jobs {
struct Board;
}

class Failover;          // replica/failover.h
class PeerCalls;         // replica/peers/peer_calls.h
class ScriptSupervisor;  // replica/scripts/supervisor.h
class PresenceStatus;    // machine/presence/status.h

struct PeerInfo {
  raft::NodeId id = 0;
  std::string address;  // host:port of the peer port
  std::string state;    // "probe", "replicate", "snapshot", "down", or "" on a follower
  raft::Index match_index = 0;
  uint64_t lag_bytes = 0;        // of the log that it lacks, about; on the leader
  int64_t last_contact_ms = -1;  // since the last message from it; -1: never
  int64_t linked_since_ms = 0;   // wall clock; 0: there is no connection to it
  bool learner = false;
  bool promote = false;  // a learner that becomes a voter when it has caught up
  raft::Index next_index = 0;
  // Unknown while the peer is silent, or if its version does not report them.
  std::optional<uint64_t> commands_per_s = std::nullopt;
  std::optional<int64_t> round_trip_us = std::nullopt;
  bool behind = false;  // down or catching up, as the leader has last reported
  StateHealth state_health = StateHealth::kSound;  // as it has reported lately
  bool sick = false;                               // see IsSickPeer
};

// A condition that needs an operator.
struct Alarm {
  std::string name;     // snake_case and stable, for monitoring
  std::string message;  // one line: the cause and the remedy
  bool fails_probes = true;
};

// A snapshot that this node is sending or receiving.
struct SnapshotProgress {
  enum class Phase : uint8_t { kPreparing, kSending, kWaitingForSpace, kReceiving, kInstalling };
  bool is_incoming() const { return phase >= Phase::kWaitingForSpace; }

  Phase phase = Phase::kPreparing;
  raft::NodeId peer = 0;
  uint64_t done_bytes = 0;
  uint64_t total_bytes = 0;  // 0 while it is being prepared
};

// For INFO, metrics, ROLE, health. A copy.
struct ReplicaInfo {
  std::vector<Alarm> alarms;
  int64_t expiry_offset_ms = 0;       // how far the expiry clock is ahead of the wall clock
  uint64_t command_memory_bytes = 0;  // the smallest command-memory of any member
  raft::NodeId id = 0;
  std::string name;  // TopologyNode::name of this node
  raft::Role role = raft::Role::kFollower;
  raft::NodeId leader = 0;
  raft::Term term = 0;
  bool has_lease = false;  // it leads, and most of the others have said so lately
  raft::Index commit_index = 0;
  raft::Index applied_index = 0;
  raft::Index unapplied_messages = 0;  // entries after it whose messages are published already
  raft::Index log_first = 0;
  raft::Index log_last = 0;
  uint64_t pending_batches = 0;
  uint64_t pending_bytes = 0;
  uint64_t log_syncs = 0;
  uint64_t log_bytes_written = 0;
  uint64_t log_disk_bytes = 0;
  uint64_t snapshots_sent = 0;
  uint64_t snapshots_installed = 0;
  uint64_t snapshots_failed = 0;  // outgoing ones
  std::vector<SnapshotProgress> snapshots;
  bool loading = false;  // replaying the log after a start, or installing a snapshot
  bool transferring_leadership = false;
  bool failover_pending = false;  // see replica/failover.h
  Histogram log_sync_latency;
  // Batches of this node's clients that failed, by BatchOutcome.
  uint64_t proposals_not_applied = 0;
  uint64_t proposals_unknown = 0;
  uint64_t leader_changes = 0;
  uint64_t absences = 0;  // see Intake
  uint64_t expired_keys = 0;
  uint64_t expired_fields = 0;
  raft::Index state_compared_index = 0;  // the last one at which a peer had the same state
  uint64_t state_differs = 0;            // peers whose state differed when last compared
  // The newest one that all members know (engine/core/machine_version.h).
  uint8_t machine_version = engine::kMachineVersion;
  bool has_hold = false;         // hold-version is set
  bool version_is_held = false;  // that keeps it below this binary's newest
  uint64_t clocks_differ = 0;    // peers whose clock is more than a second from this one's
  std::string address;           // of this node's peer port; empty: it has none
  bool learner = false;
  bool joint = false;  // a change of several voters is under way
  raft::Index membership_index = 0;
  std::vector<PeerInfo> peers;                   // without this node
  std::map<raft::NodeId, Placement> placements;  // of this node, and of the peers that report one
  int64_t unserved_ns = 0;                       // see FitnessWatch
  // How far each node but the leader has synced the log, in id order; a follower knows what the
  // leader told it last, within a second when a message was lost. Empty: no leader is known.
  std::vector<raft::Index> copies;
  std::shared_ptr<const ClusterState> cluster = std::make_shared<ClusterState>();  // as applied
};

// The options that can change while a node runs. Those that are not set stay as they are.
struct OptionChanges {
  std::optional<bool> active_expire = {};
  std::optional<OwnClientSettings> own_clients = {};
  std::optional<script::Limits> script_limits = {};   // of the entries that this node makes
  std::optional<uint64_t> command_memory_bytes = {};  // that this node offers
  // With the above: what it would offer without its clients, as after a restart. 0: the same.
  uint64_t lasting_command_memory_bytes = 0;
  std::optional<size_t> log_cache_bytes = {};  // set whenever the node's memory has changed
  std::optional<engine::CacheSizes> caches = {};
  std::optional<size_t> prefetch_cache_bytes = {};  // the part of the block cache to count on
  std::optional<uint64_t> snapshot_bytes_per_second = {};
};

class Replica {
 public:
  virtual ~Replica() = default;

  // What the clients of this node listen for; the io loops keep it.
  engine::Interest& interest() { return interest_; }
  const engine::Interest& interest() const { return interest_; }

  SpaceLimit& space_limit() const { return SpaceLimit::Of(interest_); }
  // How far the visible state may be behind the cluster.
  Freshness& freshness() { return freshness_; }
  Intake& intake() { return intake_; }
  const Intake& intake() const { return intake_; }

  // What took this node too long.
  LatencyEvents& latency_events() { return latency_events_; }

  // --- io role -------------------------------------------------------------------------------
  // Sinks must be set for all lanes before Start and outlive the Replica.
  virtual void SetLane(Lane lane, LaneSink* sink) = 0;

  // Hands a batch over. Exactly one BatchReply with this ticket comes back, batches of one lane in
  // the order of their Submits unless an outcome is not kApplied. The caller limits the bytes it
  // has under way (its share of max-inflight-bytes); Submit never blocks and never refuses.
  virtual void Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count) = 0;
  // The same for the commands of connections. The batch is refused unless the loop has dealt with
  // all absences of this node (Intake).
  virtual void SubmitAfter(uint64_t /*absences*/, Lane lane, uint64_t ticket, std::string body,
                           uint32_t count) {
    Submit(lane, ticket, std::move(body), count);
  }

  // True: a View taken from now on is linearizable for every read that arrived before the call
  // (lease held, and what is applied and visible has reached the commit index). Costs a few atomic
  // loads, and behind a write a commit to the engine.
  virtual bool MayReadNow() = 0;
  // Otherwise: asks; exactly one ReadPermission with this ticket comes back, and a View taken then
  // serves every read that arrived before this call.
  virtual void RequestRead(Lane lane, uint64_t ticket) = 0;
  // No read waits for this ticket any more. Its answer may still come.
  virtual void CancelRead(Lane lane, uint64_t ticket) = 0;
  // Commits an entry, so that the time in the log catches up with the clock (View::Expired).
  // Exactly one ReadPermission with this ticket and `logs_time` comes back.
  virtual void LogTime(Lane lane, uint64_t ticket) = 0;

  // Calls `reply`, on any thread, once a View is linearizable or no quorum has answered in time.
  // Its result arrives as a batch of one command. While that is empty, the worker calls it again.
  virtual void SubmitWhenCurrent(Lane lane, uint64_t ticket,
                                 std::function<std::string()> reply) = 0;
  // Flushes the state and empties the caches; answered the same way.
  virtual void SubmitReload(Lane lane, uint64_t ticket) = 0;

  // At the end of each turn of the loop: has done what it has submitted and requested. `is_idle`:
  // the loop has nothing else to do; then this thread does what is brief, a sync among it.
  virtual void EndTurn(bool is_idle) = 0;
  // Whether the log's last sync took under a millisecond.
  virtual bool SyncsAreQuick() const = 0;
  // Pipelining clients should wait while this many bytes are unanswered: the links and apply do not
  // deliver more. It can grow without any answer.
  virtual uint64_t WindowBytes() const { return UINT64_MAX; }

  virtual std::unique_ptr<engine::View> NewView() const = 0;
  // For who takes a View without permission: behind it a View shows all that this node has
  // answered, unless the disk hangs.
  virtual void AwaitShown() = 0;
  // The same for the writes of this node's own clients, and without a wait if they are visible.
  // False: a View may still lack one.
  virtual bool ShowAnsweredWrites() = 0;

  // --- any thread ----------------------------------------------------------------------------
  // Events that are no commit's, for the clients of this node alone.
  virtual void Tell(const std::shared_ptr<const engine::CommitEvents>& events) = 0;
  // Whether Tell may replace the log for messages at present: only this node's clients can hear
  // them, and their loops keep up.
  virtual bool MayTellMessages() const { return false; }
  // Tell for messages that depend on the state at `index`. False: they have not been told, because
  // they would not stand between the events up to that entry and those of later ones.
  virtual bool TellAt(raft::Index /*index*/,
                      const std::shared_ptr<const engine::CommitEvents>& /*events*/) {
    return false;
  }
  // Answers a ticket of LocalContext::AnswerLater with one encoded reply.
  virtual void Reply(Lane lane, uint64_t ticket, std::string_view reply) = 0;
  virtual ReplicaInfo Info() const = 0;
  // Keeps ReplicaInfo::copies current for a while. Their next change sends an event of kProgress.
  virtual void WatchCopies() {}
  // What one step of consensus takes at present: a round trip and a sync (pace.h).
  virtual int64_t RoundNs() const { return 0; }
  virtual engine::EngineStats EngineStats() const = 0;
  // Below the disk reserve: commands that may grow the data are to be refused.
  virtual bool DiskNearlyFull() const = 0;
  virtual void ChangeOptions(const OptionChanges& changes) = 0;
  // On any node; a follower asks the leader. `done` is called in the raft role, exactly once.
  virtual void ChangeMembership(MembershipChange change,
                                std::function<void(const ChangeResult&)> done) = 0;
  // The same with the answer as a batch of one command: +OK, the id of the node added, or an error.
  void SubmitChange(Lane lane, uint64_t ticket, MembershipChange change);

  // The parts that have an interface of their own. A pointer is null if the replica lacks the part.
  virtual Failover& failover() = 0;
  virtual const PresenceStatus* presence() const = 0;
  virtual ScriptSupervisor* scripts() = 0;
  virtual PeerCalls* peer_calls() = 0;
  virtual const jobs::Board& job_board() const = 0;

 private:
  engine::Interest interest_;
  Freshness freshness_;
  Intake intake_;
  LatencyEvents latency_events_;
};

}  // namespace metastore::replica
