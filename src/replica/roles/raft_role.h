// RaftRole: a RaftDriver among its peers. It greets them, notices this node's removal, keeps the
// read gate and the published state current, and runs the periodic duties. It has no thread, disk
// or socket: ThreadedReplica and the simulator each supply a RaftHost and a Transport.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/thread_role.h"
#include "replica/failover.h"
#include "replica/fitness/fitness_watch.h"
#include "replica/held_messages.h"
#include "replica/intake/absence_watch.h"
#include "replica/intake/handover.h"
#include "replica/lease_promise.h"
#include "replica/peers/history_watch.h"
#include "replica/peers/join_responder.h"
#include "replica/peers/peer_reports.h"
#include "replica/published_info.h"
#include "replica/read_gate.h"
#include "replica/reply_router.h"
#include "replica/topology_watch.h"

namespace metastore::replica {

struct RaftRoleOptions {
  DriverOptions driver;
  std::string cluster;  // the name that a node which joins is told
  // Where to look for the cluster before this node knows its members: of a node that joins.
  std::map<raft::NodeId, std::string> seeds;
  // Called once, in the raft role, when this node has learned that it was removed.
  std::function<void()> on_removed;
  // Only for a founder. Called instead of on_removed with HistoryWatch::SupersededBy.
  std::function<void(raft::NodeId peer)> on_superseded = nullptr;
  // Called when the cluster is known to exist, before this node acknowledges anything, and whenever
  // the role or the membership changes later.
  std::function<void(const raft::Membership&)> on_founded = [](const raft::Membership&) {};
  bool require_all_founders = false;
  TopologyOptions topology;
  CommandFinder find_command = nullptr;
  std::function<uint64_t()> commands_per_s = nullptr;  // see PeerReportsOptions
  std::function<Placement()> placement = nullptr;      // see FitnessOptions
  VersionHold* hold = nullptr;
  // Whether clients may leave a former leader as soon as its successor is announced.
  std::function<bool()> clients_follow_events = [] { return true; };
};

// The node around the raft role. All but Post are called in that role.
class RaftHost : public WorkOutputs {
 public:
  // See TransportHandler. OnTurn calls ReadClock, hands over what has happened, and calls Turn.
  virtual void Enter() = 0;
  virtual void Leave() = 0;
  virtual void OnTurn() = 0;
  // Runs `work` in a later OnTurn. Any thread.
  virtual void Post(std::function<void()> work) = 0;
  // See KnownPeersOptions.
  virtual std::optional<std::string> GetRecord(const std::string& name) const = 0;
  virtual void PutRecord(std::string name, std::string value) = 0;
  virtual bool LogWaitsForRoom() const = 0;
  virtual bool OwnDiskNearlyFull() const = 0;
  virtual bool StateIsDamaged() const { return false; }
  virtual bool LacksStorage() const { return false; }
  virtual int64_t ApplyCpuNs() = 0;
  // Apply is inside a long script, and cannot leave it before a later entry is committed.
  virtual bool AwaitsVerdict() const { return false; }
  // See StateMachine::AddHeldMessages.
  virtual void PublishEarly(std::vector<raft::Entry> entries) = 0;
  virtual void OnLeadership(bool leads) = 0;
  // The host adds what only it knows.
  virtual void BeforePublish(PublishedInfo& info) = 0;
};

// Its methods belong to the raft role, unless a comment says otherwise.
class RaftRole final : public TransportHandler, private DriverOutputs {
 public:
  RaftRole(const RaftRoleOptions& options, const Clock* clock, Transport* transport, RaftHost* host,
           Intake* intake, engine::SentinelDirectory* sentinels = nullptr);

  // Before Start: the membership and the topology that the state machine holds.
  void Adopt(AppliedMembership membership, std::shared_ptr<const ClusterState> cluster);
  // Makes the driver. `put_record` returns when the record is durable.
  Status Start(const raft::LogReader* log, const engine::View& state,
               const std::function<Status(const std::string&, const std::string&)>& put_record);

  RaftDriver& driver() const { return *driver_; }
  PeerRouter& peers() { return peers_; }
  PeerReports& reports() { return reports_; }
  int64_t now_ns() const { return now_ns_; }  // as of ReadClock

  void ReadClock();
  // See Replica::SubmitAfter for `absences`.
  void Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count,
              uint64_t absences = UINT64_MAX);
  // Does what has become possible, and the periodic duties that are due.
  void Turn();
  // Only the first of those, for a thread other than the transport's.
  void TurnBriefly();
  // A read from the disk has returned after a hang. Call it before the next Submit.
  void OnHungRead() { absences_->OnHungRead(now_ns_); }
  void OnAppliedMembership(const AppliedMembership& applied);
  void OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t own_seq,
                   const engine::View& state);

  // Any thread.
  const ReadGate& gate() const { return gate_; }
  ReplyRouter& replies() { return replies_; }
  Failover& failover() { return failover_; }
  PublishedInfo& published() { return info_; }
  bool majority_nearly_full() const { return reports_.majority_nearly_full(); }
  // See Replica.
  int64_t round_ns() const { return round_ns_.load(std::memory_order_relaxed); }
  uint64_t window_bytes() const { return window_bytes_.load(std::memory_order_relaxed); }
  ReplicaInfo Info() const;
  // True: the copies may be old, and the role needs a turn.
  bool WatchCopies() {
    copies_are_watched_ = true;
    return !copies_are_current_;
  }
  void ChangeMembership(MembershipChange change, ChangeDone done);
  void OnAppliedTopology(const std::shared_ptr<const ClusterState>& state);

  // TransportHandler.
  void Enter() override;
  void Leave() override { host_->Leave(); }
  void OnTurn() override { host_->OnTurn(); }
  int64_t IdleUntilNs() const override { return idle_until_ns_; }
  bool OnFrame(raft::NodeId from, const wire::Frame& frame) override;
  void OnLinkUp(raft::NodeId peer, wire::Channel channel) override;
  void OnLinkDown(raft::NodeId peer, wire::Channel channel) override;
  void OnDisconnected(raft::NodeId peer) override;
  bool KnowsDisk(raft::NodeId peer, uint64_t disk_incarnation) override {
    return known_peers_.KnowsDisk(peer, disk_incarnation, membership());
  }
  bool Recognizes(raft::NodeId peer, uint64_t disk_incarnation) override {
    return known_peers_.Recognizes(peer, disk_incarnation, membership());
  }
  Greeting GreetingTo(raft::NodeId peer) override;
  void OnGreeting(raft::NodeId peer, const Greeting& greeting) override;
  std::optional<raft::Index> NotAMember(raft::NodeId peer, raft::Index peers_index) override {
    return known_peers_.NotAMember(peer, peers_index, membership());
  }
  void OnNotAMember(raft::NodeId peer, raft::Index membership_index) override;
  void OnContact(raft::NodeId peer, const PeerContact& contact) override {
    history_watch_.OnContact(peer, contact, membership(), now_ns_);
  }
  void OnJoin(uint64_t connection, std::string_view body) override;

 private:
  void RefuseRead(Lane lane, uint64_t ticket) override {
    replies_.Deliver(lane, ReadPermission{ticket, false});
  }
  void Answer(Lane lane, BatchReply reply) override { replies_.Deliver(lane, std::move(reply)); }
  void PublishCommit(raft::Index commit_index) override {
    gate_.PublishCommit(commit_index, driver_->ExpiryClockMs() - now_ns_ / 1'000'000);
  }
  void PublishLease(int64_t lease_until_ns) override { gate_.PublishLease(lease_until_ns); }
  void OnMembership() override;
  bool OnAppended(const std::vector<raft::Entry>& entries) override {
    return held_messages_.OnAppended(driver_->node(), entries);
  }
  bool DrainClients() override { return handover_.Drain(now_ns_, round_ns()); }
  void OnRoleChange(raft::Role role, raft::Term term, raft::NodeId leader) override;
  uint8_t MachineVersion(uint8_t unheard) const override {
    return known_peers_.MachineVersion(membership(), unheard);
  }

  const raft::Membership& membership() const { return driver_->node().membership(); }
  void SetPeers() { transport_->SetPeers(known_peers_.UpdateAddresses(membership())); }
  void RecordAddition() { known_peers_.RecordAddition(driver_->added(), driver_->has_entered()); }
  void OnRemoved();
  void PassOnHeldMessages();
  void ProposeTopology();
  void MeasurePace();
  void WatchApply();
  void PlanSleep();
  void Publish();
  void PublishCopies();

  const RaftRoleOptions options_;
  const Clock* const clock_;
  Transport* const transport_;
  RaftHost* const host_;
  Intake* const intake_;
  ThreadRole thread_;
  ReadGate gate_{clock_};
  ReplyRouter replies_{clock_, options_.driver.limits.overdue_requests};
  Failover failover_;
  PublishedInfo info_;
  PeerRouter peers_;
  KnownPeers known_peers_;
  PeerReports reports_;
  FitnessWatch fitness_;
  LeasePromise promise_;
  HistoryWatch history_watch_;
  TopologyWatch topology_watch_{options_.topology};
  JoinResponder joins_;
  HeldMessages held_messages_{options_.find_command, transport_};
  std::unique_ptr<RaftDriver> driver_;
  std::unique_ptr<AbsenceWatch> absences_;
  Handover handover_{intake_, options_.driver.request_timeout_ns};
  int64_t now_ns_ = 0;
  int64_t started_ns_ = 0;
  int64_t last_info_ns_ = 0;
  int64_t last_topology_ns_ = 0;
  int64_t slow_frame_ns_ = 0;
  int64_t busy_ns_ = 0;  // when the node was last seen with work
  raft::Index busy_index_ = 0;
  int64_t idle_until_ns_ = 0;
  std::atomic<int64_t> round_ns_{0};
  std::atomic<uint64_t> window_bytes_{UINT64_MAX};
  std::atomic<bool> copies_are_watched_{false};
  std::atomic<bool> copies_are_current_{false};
  std::vector<raft::Index> watched_copies_;
  int64_t last_apply_watch_ns_ = 0;
  raft::Index watched_applied_ = 0;
  StallDetector apply_stall_;
  std::optional<Alarm> apply_alarm_;
  bool leads_ = false;
  bool removed_ = false;
};

}  // namespace metastore::replica
