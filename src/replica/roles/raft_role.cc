#include "replica/roles/raft_role.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/memory_budget.h"
#include "base/queue_bytes.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

constexpr int64_t kInfoIntervalNs = 20'000'000;
constexpr int64_t kTopologyIntervalNs = 20'000'000;
constexpr int64_t kApplyWatchIntervalNs = 250'000'000;
// A short request-timeout must not take a node out of service for a brief stall.
constexpr int64_t kLeastStuckAlarmNs = 5'000'000'000;
constexpr int64_t kIdleAfterNs = 1'000'000'000;
constexpr uint64_t kMaxIdleCommandsPerS = 100;
// The periodic duties of an idle node tolerate this much.
constexpr int64_t kMaxSleepNs = 100'000'000;

}  // namespace

RaftRole::RaftRole(const RaftRoleOptions& options, const Clock* clock, Transport* transport,
                   RaftHost* host, Intake* intake, engine::SentinelDirectory* sentinels)
    : options_(options),
      clock_(clock),
      transport_(transport),
      host_(host),
      intake_(intake),
      info_(options.driver.raft.id, options.topology.own.name, transport),
      peers_({.self = options.driver.raft.id,
              .first_change_ticket = options.driver.seed,
              .find_command = options.find_command,
              .read_clock = [this] { ReadClock(); },
              .log_waits_for_room = [host] { return host->LogWaitsForRoom(); }},
             transport),
      known_peers_({.self = options.driver.raft.id,
                    .seeds = options.seeds,
                    .get_record = std::bind_front(&RaftHost::GetRecord, host),
                    .put_record = std::bind_front(&RaftHost::PutRecord, host),
                    .hold = options.hold}),
      reports_(clock,
               [transport](raft::NodeId to, const std::string& frame) {
                 transport->Send(to, wire::Channel::kRaft, frame);
               },
               {.command_memory_bytes = options.driver.command_memory_bytes,
                .on_report =
                    [this](raft::NodeId peer, int64_t wall_ms, uint64_t bytes, uint64_t lasting) {
                      ReadClock();
                      driver_->OnReport(peer, wall_ms, bytes, lasting);
                    },
                .on_silence = [this](raft::NodeId peer) { driver_->OnSilence(peer); },
                .sentinels = sentinels,
                .self = options.driver.raft.id,
                .commands_per_s = options.commands_per_s,
                .on_activity = [this] { driver_->OnProgress(); },
                .hold = options.hold}),
      fitness_(
          {.election_timeout_ns = options.driver.raft.election_ticks * options.driver.tick_ns,
           .placement = options.placement,
           .round_trip_ns = [this] { return reports_.RoundTripNs(); },
           .is_disk_full = [this] { return host_->OwnDiskNearlyFull(); },
           .lacks_storage = [this] { return host_->LacksStorage(); },
           .on_links = [this](const Links& links,
                              int64_t stall_ns) { absences_->Assess(links, stall_ns, now_ns_); }},
          options.driver, transport),
      promise_(host->GetRecord(kPromiseRecord), options.driver.raft.election_ticks),
      history_watch_(options.driver.raft.id, options.require_all_founders, clock->BootNs()) {
  using enum wire::FrameType;
  peers_.Handle({kStateDigest, kDiskState, kCopies}, [this](auto from, const wire::Frame& frame) {
    return reports_.OnFrame(from, frame, now_ns_);
  });
  peers_.Handle({kAbsences}, [this](auto from, const wire::Frame& frame) {
    return absences_->OnFrame(from, frame.body, clock_->BootNs());
  });
  peers_.Handle({kHeld}, [this](auto from, const wire::Frame& frame) {
    return held_messages_.OnFrame(driver_->node(), from, frame.body);
  });
  peers_.Handle({kProbe}, [this](auto from, const wire::Frame& frame) {
    return fitness_.probes().OnProbe(from, frame.body, driver_->node().leader(), clock_->BootNs());
  });
}

void RaftRole::Adopt(AppliedMembership membership, std::shared_ptr<const ClusterState> cluster) {
  known_peers_.OnApplied(std::move(membership));
  info_.SetCluster(cluster);
  topology_watch_.OnApplied(std::move(cluster));
}

Status RaftRole::Start(
    const raft::LogReader* log, const engine::View& state,
    const std::function<Status(const std::string&, const std::string&)>& put_record) {
  if (const auto record = promise_.NextRecord(0)) {
    RETURN_IF_ERROR(put_record(kPromiseRecord, *record));
  }
  started_ns_ = now_ns_ = clock_->BootNs();
  DriverOptions options = options_.driver;
  options.raft.earlier_promise_ticks = promise_.recorded_ticks();
  options.raft.max_unapplied_bytes = QueueBytes(options.raft.max_unapplied_bytes);
  options.limits.forwarded_bytes = QueueBytes(options.limits.forwarded_bytes);
  known_peers_.ReadAddition(&options);
  DriverOutputs* const out = this;
  driver_ = std::make_unique<RaftDriver>(options, log, now_ns_, out, &peers_, host_);
  absences_ = std::make_unique<AbsenceWatch>(driver_.get(), transport_, intake_,
                                             options.incarnation, now_ns_);
  peers_.Attach(driver_.get(), absences_.get());
  joins_ = {.cluster = options_.cluster,
            .election_timeout_ns = options.raft.election_ticks * options.tick_ns,
            .driver = driver_.get(),
            .known_peers = &known_peers_,
            .transport = transport_,
            .change_membership = std::bind_front(&RaftRole::ChangeMembership, this)};
  ReadClock();
  driver_->OnState(state);
  return Status::Ok();
}

void RaftRole::ReadClock() {
  now_ns_ = clock_->BootNs();
  if (driver_->node().last_index() == 0) {
    driver_->SetMayFound(history_watch_.MayFound(membership(), now_ns_));
  }
  driver_->OnTime(now_ns_, clock_->WallMs());
}

void RaftRole::Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count,
                      uint64_t absences) {
  absences_->NoticeEndOfHang(now_ns_);
  if (absences < intake_->absences) return replies_.Refuse(lane, ticket);
  peers_.ExpectWrite(body.size());
  driver_->Submit(lane, ticket, std::move(body), count);
}

void RaftRole::Turn() {
  thread_.Assert();
  if (now_ns_ - last_topology_ns_ >= kTopologyIntervalNs) ProposeTopology();
  driver_->set_state_is_damaged(host_->StateIsDamaged());
  driver_->Pump();
  if (fitness_.OnTurn(driver_.get(), now_ns_)) driver_->Pump();
  PassOnHeldMessages();
  absences_->OnTurn(now_ns_);
  handover_.OnTurn(*driver_, now_ns_);
  const raft::Node& node = driver_->node();
  transport_->AcceptForwards(driver_->WantsForwards());
  if (now_ns_ - last_info_ns_ >= kInfoIntervalNs) {
    MeasurePace();
    if (const auto target = failover_.Poll(node.GetStatus(), now_ns_, round_ns())) {
      driver_->TransferLeadership(*target);
    }
    Publish();
  }
  PublishCopies();
  reports_.OnTurn(node, host_->OwnDiskNearlyFull(), now_ns_);
  if (now_ns_ - last_apply_watch_ns_ >= kApplyWatchIntervalNs) WatchApply();
  if (auto record = promise_.NextRecord((now_ns_ - started_ns_) / options_.driver.tick_ns)) {
    host_->PutRecord(kPromiseRecord, std::move(*record));
  }
  PlanSleep();
}

void RaftRole::PassOnHeldMessages() {
  std::vector<raft::Entry> held = held_messages_.TakeHeldByAll(driver_->node());
  if (held.empty() || options_.driver.raft.lacks_state) return;
  if (driver_->pending().size() > 0 || host_->HasListeners()) host_->PublishEarly(std::move(held));
}

void RaftRole::PlanSleep() {
  const int64_t due_ns = driver_->IdleUntilNs();
  const raft::Index index = driver_->node().last_index();
  if (std::exchange(busy_index_, index) != index || due_ns == 0 ||
      intake_->handover != HandoverPhase::kNone || failover_.pending() ||
      (options_.commands_per_s && options_.commands_per_s() > kMaxIdleCommandsPerS)) {
    busy_ns_ = now_ns_;
  }
  const bool is_idle = now_ns_ - busy_ns_ >= kIdleAfterNs;
  fitness_.probes().set_together(is_idle);
  // TopologyWatch would take a longer sleep for a pause of the process.
  const int64_t end_ns = now_ns_ + std::min(kMaxSleepNs, options_.topology.down_after_ns / 4);
  idle_until_ns_ = is_idle ? std::min({due_ns, fitness_.probes().next_ns(), end_ns}) : 0;
  if (intake_->is_idle != is_idle && intake_->is_idle.exchange(is_idle)) intake_->WakeLoops();
}

void RaftRole::MeasurePace() {
  const int64_t slow_frame_ns = transport_->LastSlowFrameNs();
  if (std::exchange(slow_frame_ns_, slow_frame_ns) != slow_frame_ns) driver_->OnActivity();
  const int64_t round_ns = reports_.SetOwnPace(driver_->pace().SyncNs(),
                                               driver_->IsActiveWithoutCommits(kReportIntervalNs));
  driver_->SetRound(round_ns);
  topology_watch_.set_round_ns(round_ns);
  round_ns_.store(round_ns, std::memory_order_relaxed);
  window_bytes_.store(driver_->WindowBytes(host_->AwaitsVerdict()), std::memory_order_relaxed);
}

void RaftRole::WatchApply() {
  const raft::NodeStatus status = driver_->node().GetStatus();
  const Pace& pace = driver_->pace();
  const bool advances =
      std::exchange(watched_applied_, status.applied_index) != status.applied_index ||
      status.applied_index >= status.commit_index || options_.driver.raft.lacks_state ||
      (pace.progress_ns() >= last_apply_watch_ns_ && host_->AwaitsVerdict());
  last_apply_watch_ns_ = now_ns_;
  // Checking the memory limit again and again is no progress.
  const int64_t cpu_ns = MemoryBudget::awaited_limit_bytes == 0 ? host_->ApplyCpuNs() : 0;
  const int64_t stalled_ns = apply_stall_.Sample(now_ns_, cpu_ns, advances);
  const int64_t patience_ns = pace.TimeoutNs();
  // Later than the driver, which may know that a write was not applied.
  if (stalled_ns >= patience_ns) replies_.TimeOut(now_ns_ - patience_ns - kApplyWatchIntervalNs);
  if (stalled_ns < std::max(patience_ns, kLeastStuckAlarmNs)) return apply_alarm_.reset();
  const bool is_new = !apply_alarm_;
  std::string remedy = host_->AwaitsVerdict()
                           ? "It needs a verdict from the cluster; check that a majority can write."
                           : "Check that its disk responds and has free space.";
  if (const uint64_t bytes = MemoryBudget::awaited_limit_bytes) {
    remedy = fmt::format("It lacks memory; raise its limit to {} MB or more.", bytes >> 20);
  }
  apply_alarm_ =
      Alarm{"apply_stuck",
            fmt::format("This node has been unable to apply the committed entry {} for {} s. {}",
                        status.applied_index + 1, stalled_ns / 1'000'000'000, remedy)};
  if (is_new) log::error("{}", apply_alarm_->message);
}

void RaftRole::TurnBriefly() {
  thread_.Bind();
  driver_->PumpBriefly();
  PassOnHeldMessages();
  transport_->Flush();
  if (idle_until_ns_ == 0) return;
  if (driver_->IdleUntilNs() != 0 && driver_->node().last_index() == busy_index_) return;
  idle_until_ns_ = 0;
  transport_->Wake();
}

void RaftRole::OnAppliedMembership(const AppliedMembership& applied) {
  known_peers_.OnApplied(applied);
  if (driver_->added() && applied.IsWithout(options_.driver.raft.id, *driver_->added())) {
    OnRemoved();
  }
  SetPeers();
}

void RaftRole::OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t own_seq,
                           const engine::View& state) {
  info_.OnSnapshotInstalled();
  reports_.OnInstalled();
  driver_->OnState(state);
  driver_->OnInstalled(snapshot, own_seq);
}

ReplicaInfo RaftRole::Info() const {
  ReplicaInfo info = info_.Get();
  info.has_lease = gate_.ReadIndex().has_value();
  info.failover_pending = failover_.pending();
  info.proposals_not_applied = replies_.not_applied() + intake_->timeouts;
  info.absences = intake_->absences;
  info.proposals_unknown = replies_.unknown();
  info.state_compared_index = reports_.state_compared_index();
  info.state_differs = reports_.state_differs();
  info.clocks_differ = reports_.clocks_differ();
  for (PeerInfo& peer : info.peers) {
    const PeerGauges::Reading reading = reports_.gauges().Read(peer.id, clock_->BootNs());
    peer.commands_per_s = reading.commands_per_s;
    peer.round_trip_us = reading.round_trip_us;
  }
  return info;
}

void RaftRole::ChangeMembership(MembershipChange change, ChangeDone done) {
  host_->Post([this, change = std::move(change), done = std::move(done)]() mutable {
    peers_.ChangeMembership(std::move(change), std::move(done));
  });
}

void RaftRole::OnAppliedTopology(const std::shared_ptr<const ClusterState>& state) {
  host_->Post([this, state] {
    topology_watch_.OnApplied(state);
    if (state->topology.term >= driver_->node().term())
      handover_.OnAnnounced(leads_, options_.clients_follow_events(), now_ns_, round_ns());
  });
  const std::shared_ptr<const ClusterState> before = info_.SetCluster(state);
  if (std::optional<std::string> moved = SwitchMasterMessage(before->topology, state->topology)) {
    log::info("the leader's client address changed: {}", *moved);
  }
}

void RaftRole::Enter() {
  host_->Enter();
  thread_.Bind();
}

bool RaftRole::OnFrame(raft::NodeId from, const wire::Frame& frame) {
  thread_.Assert();
  // This node may have had no history yet when it accepted the peer.
  const uint64_t history_id = driver_->stamper().logged().history_id;
  return !HistoriesDiffer(known_peers_.HistoryId(from), history_id) && peers_.OnFrame(from, frame);
}

void RaftRole::OnLinkUp(raft::NodeId peer, wire::Channel channel) {
  fitness_.probes().OnLinkUp(peer, channel);
  if (channel == wire::Channel::kForward) driver_->OnForwardLinkUp(peer);
  if (channel != wire::Channel::kRaft) return;
  if (const raft::Peer* member = raft::FindPeer(membership(), peer))
    known_peers_.OnReached(*member);
  info_.OnLinkUp(peer, clock_->WallMs());
  topology_watch_.OnConnected(peer);
  absences_->SendCounts(peer);
  reports_.OnLinkUp(peer, host_->OwnDiskNearlyFull());
}

void RaftRole::OnLinkDown(raft::NodeId peer, wire::Channel channel) {
  if (channel == wire::Channel::kForward) driver_->OnForwardLinkDown(peer);
  if (channel == wire::Channel::kRaft) info_.OnLinkDown(peer);
}

void RaftRole::OnDisconnected(raft::NodeId peer) {
  ReadClock();
  driver_->OnDisconnected(peer);
  topology_watch_.OnDisconnected(peer);
  fitness_.probes().OnDisconnected(peer);
}

Greeting RaftRole::GreetingTo(raft::NodeId peer) {
  Greeting greeting = known_peers_.GreetingTo(peer, membership());
  greeting.has_history = driver_->node().last_index() > 0;
  greeting.has_leader = driver_->node().leader() != raft::kNoNode;
  greeting.history_id = driver_->stamper().logged().history_id;
  return greeting;
}

void RaftRole::OnGreeting(raft::NodeId peer, const Greeting& greeting) {
  if (greeting.added && driver_->OnAdded(*greeting.added)) RecordAddition();
  if (known_peers_.OnGreeting(peer, greeting)) SetPeers();
}

void RaftRole::OnNotAMember(raft::NodeId peer, raft::Index membership_index) {
  // The peer may be behind: then this node was added after what it knows. A node that never was a
  // member waits to be added.
  if (!driver_->added() || membership_index <= driver_->added()->index) return;
  log::info("node {} reports that this node is no longer a member", peer);
  OnRemoved();
}

void RaftRole::OnJoin(uint64_t connection, std::string_view body) {
  ReadClock();
  joins_.OnJoin(connection, body, now_ns_);
}

void RaftRole::OnMembership() {
  SetPeers();
  RecordAddition();
  if (driver_->node().last_index() > 0) options_.on_founded(membership());
  Publish();
}

void RaftRole::OnRoleChange(raft::Role role, raft::Term term, raft::NodeId leader) {
  const bool leads = role == raft::Role::kLeader;
  const bool led = std::exchange(leads_, leads);
  const bool campaigns = role == raft::Role::kPreCandidate || role == raft::Role::kCandidate;
  std::string detail;
  if (leader != raft::kNoNode && !leads) detail = fmt::format(", leader is node {}", leader);
  if (const std::string_view reason = driver_->node().reason();
      (campaigns || led) && !reason.empty()) {
    detail = fmt::format(": {}", reason);
  }
  log::info("became {} at term {}{}",
            role == raft::Role::kPreCandidate ? "pre-candidate" : raft::RoleName(role), term,
            detail);
  if (leader != raft::kNoNode) options_.on_founded(membership());
  host_->OnLeadership(leads);
  absences_->OnRoleChange(now_ns_);
  handover_.OnRoleChange(leads, now_ns_, round_ns());
  // This joins the term's first writes, so a client whose write succeeded can find the leader.
  if (leads) ProposeTopology();
  Publish();
}

void RaftRole::OnRemoved() {
  if (!std::exchange(removed_, true)) options_.on_removed();
}

void RaftRole::ProposeTopology() {
  last_topology_ns_ = now_ns_;
  // Clients should not be sent to a member that is heard but cannot be served.
  const auto last_contact_ns = [this](raft::NodeId id) {
    return fitness_.CannotServe(id) ? 0 : transport_->LastContactNs(id);
  };
  const TopologyWatch::Items items =
      topology_watch_.Next(now_ns_, driver_->node().GetStatus(), membership(), last_contact_ns);
  if (items.empty()) return;
  BatchBuilder batch;
  for (const std::vector<std::string>& words : items) {
    batch.Add(ItemKind::kTopology, 2, 0, std::vector<std::string_view>(words.begin(), words.end()));
  }
  const ReplyAddress own = replies_.OwnWrite(
      [this](const BatchReply&) { host_->Post([this] { topology_watch_.OnAnswered(now_ns_); }); });
  driver_->Submit(own.lane, own.ticket, batch.Take(), static_cast<uint32_t>(items.size()));
}

// The leader's copies change with every entry, so it passes them on at once only while the clients
// of some node use WAIT.
void RaftRole::PublishCopies() {
  if (copies_are_watched_) reports_.WantCopies(now_ns_);
  copies_are_current_ = reports_.WantsCopies(now_ns_);
  if (!copies_are_current_ && !reports_.PeersWantCopies(now_ns_)) return;
  const raft::NodeStatus status = driver_->node().GetStatus();
  if (leads_ && reports_.PeersWantCopies(now_ns_)) {
    reports_.Copies(status, now_ns_, driver_->PeersBehind(status));
  }
  std::vector<raft::Index> copies = reports_.KnownCopies(status);
  if (copies == watched_copies_) return;
  info_.SetCopies(watched_copies_ = std::move(copies));
  if (!copies_are_watched_.exchange(false)) return;
  engine::Events events;
  events.Progress();
  replies_.Deliver(events.Take(0));
}

void RaftRole::Publish() {
  last_info_ns_ = now_ns_;
  if (auto record = options_.hold == nullptr ? std::nullopt : options_.hold->TakeRecord()) {
    host_->PutRecord(kHoldRecord, std::move(*record));
  }
  host_->BeforePublish(info_);
  intake_->max_request_bytes =
      reports_.MaxRequestBytes(membership(), driver_->stamper().CommandMemoryBytes(membership()));
  const raft::NodeStatus status = driver_->node().GetStatus();
  std::vector<raft::Index> copies = reports_.Copies(status, now_ns_, driver_->PeersBehind(status));
  std::vector<Alarm> alarms = history_watch_.Alarms(membership(), status.last_index == 0, now_ns_);
  const raft::NodeId superseded_by = history_watch_.SupersededBy(status.term > 0, now_ns_);
  if (superseded_by != raft::kNoNode && options_.on_superseded && !std::exchange(removed_, true)) {
    options_.on_superseded(superseded_by);
  }
  if (apply_alarm_) alarms.push_back(*apply_alarm_);
  fitness_.AddAlarms(&alarms);
  info_.PublishFitness(fitness_.placements(), fitness_.state_healths(), fitness_.sick_peers(),
                       fitness_.unserved_ns());
  info_.Publish(*driver_, status, std::move(copies), reports_.behind(), std::move(alarms),
                known_peers_.IsVersionHeld(), now_ns_);
}

}  // namespace metastore::replica
