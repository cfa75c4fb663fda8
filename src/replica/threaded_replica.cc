#include "replica/threaded_replica.h"

#include <sys/prctl.h>

#include <atomic>
#include <map>
#include <thread>
#include <utility>
#include <variant>

#include "base/log.h"
#include "base/strand.h"
#include "base/thread_role.h"
#include "machine/evict/usage_exchange.h"
#include "raft/membership.h"
#include "replica/backup_service.h"
#include "replica/callbacks.h"
#include "replica/failover.h"
#include "replica/jobs/all_jobs.h"
#include "replica/jobs/job_thread.h"
#include "replica/lease_promise.h"
#include "replica/open_requests.h"
#include "replica/peer.pb.h"
#include "replica/peers/history_watch.h"
#include "replica/peers/known_peers.h"
#include "replica/peers/peer_reports.h"
#include "replica/peers/replacement.h"
#include "replica/peers/snapshot_transfer.h"
#include "replica/published_info.h"
#include "replica/roles/apply_role.h"
#include "replica/roles/log_role.h"
#include "replica/roles/worker.h"
#include "replica/scripts/supervisor.h"
#include "resp/writer.h"

namespace metastore::replica {
namespace {

// Answers to the requests that this node makes for itself go to callbacks.
constexpr Lane kOwnLane = kNoLane + 1;
constexpr int64_t kTimeoutIntervalNs = 250'000'000;
constexpr int64_t kInfoIntervalNs = 20'000'000;
constexpr int64_t kTopologyIntervalNs = 20'000'000;

// --- what comes to the raft role -----------------------------------------------------------------
struct SubmitEvent {
  Lane lane;
  uint64_t ticket;
  std::string body;
  uint32_t count;
};
struct ReadEvent {
  Lane lane;
  uint64_t ticket;
};
struct PersistedEvent {
  uint64_t persist_number;
};
struct AppliedEvent {
  raft::Position position;
  uint64_t own_seq;
};
// The last one may take long, or need the thread of the transport's loop.
using RaftEvent =
    std::variant<SubmitEvent, ReadEvent, PersistedEvent, AppliedEvent, std::function<void()>>;
constexpr size_t kLongEvent = 4;

class ThreadedReplica : public OwnedReplica,
                        private DriverOutputs,
                        private TransportHandler,
                        private ApplyOutputs {
 public:
  ThreadedReplica(const ThreadedReplicaOptions& options, const Clock* clock, engine::Engine* engine,
                  engine::LogStore* log, Transport* transport)
      : options_(options),
        clock_(clock),
        engine_(engine),
        log_(log),
        transport_(transport),
        raft_([transport] { transport->Wake(); }),
        log_role_({.directory = options.directory,
                   .disk_reserve_bytes = options.disk_reserve_bytes,
                   .on_persisted = [this](uint64_t number) { raft_.Add(PersistedEvent{number}); },
                   .on_compacted =
                       [this](raft::Index upto) {
                         PostBack([this, upto] { driver_->OnCompacted(upto); });
                       },
                   .after_turn = [this] { Advance(); },
                   .latency_events = &latency_events()},
                  log, clock),
        apply_role_({.node = options.driver.raft.id,
                     .incarnation = options.driver.incarnation,
                     .snapshot_directory = options.directory + "/snapshot/in",
                     .master_name = options.master_name,
                     .master_by_tls = options.master_by_tls,
                     .own_clients = options.own_clients,
                     .find_command = options.find_command,
                     .eviction = &eviction_,
                     .scripts = &scripts_,
                     .after_turn = [this] { Advance(); }},
                    engine, clock, &interest(), this),
        worker_({.directory = options.directory,
                 .disk_reserve_bytes = options.disk_reserve_bytes,
                 .log_flush_bytes = options.log_flush_bytes,
                 .log_bytes_written =
                     [this] {
                       return std::max(log_role_.bytes_written(),
                                       log_role_.syncs() * options_.driver.log_sector_bytes);
                     },
                 .post_back = [this](auto done) { PostBack(std::move(done)); },
                 .on_flushed = [this](raft::Position flushed) { OnFlushed(flushed); },
                 .applied_index = [this] { return apply_role_.shown(); },
                 .apply_busy_ns = [this] { return apply_role_.busy_ns(); },
                 .release_spare_log_files = [this] { log_role_.ReleaseSpares(); },
                 .after_disk_check = [this] { backups_.WatchDisk(); }},
                engine, clock),
        backups_({.backup = options.backup,
                  .directory = options.directory,
                  .disk_reserve_bytes = options.disk_reserve_bytes,
                  .log_flush_bytes = options.log_flush_bytes,
                  .changes = [this] { return apply_role_.changes(); },
                  .request_read = [this](uint64_t ticket) { RequestBackupRead(ticket); },
                  .answer = [this](auto lane, auto id, auto& write) { Answer(lane, id, write); },
                  .log_bytes_after = [this](auto index) { return driver_->LogBytesBehind(index); }},
                 engine, log, &worker_, clock),
        info_(options.driver.raft.id, options.topology.own.name, transport),
        known_peers_(KnownPeersOptions{
            .self = options.driver.raft.id,
            .seeds = options.seeds,
            .get_record = [log](const std::string& name) { return log->GetRecord(name); },
            .put_record =
                [this](std::string name, std::string value) {
                  log_role_.PutRecord(std::move(name), std::move(value));
                }}),
        peer_reports_(clock,
                      [transport](raft::NodeId to, const std::string& frame) {
                        transport->Send(to, wire::Channel::kRaft, frame);
                      },
                      {.command_memory_bytes = options.driver.command_memory_bytes,
                       .shared_options = options.shared_options,
                       .on_report =
                           [this](raft::NodeId peer, int64_t wall_ms, uint64_t memory_bytes) {
                             ReadClock();
                             driver_->OnReport(peer, wall_ms, memory_bytes);
                           }}),
        promise_(log->GetRecord(kPromiseRecord), options.driver.raft.election_ticks),
        history_watch_(options.driver.raft.id, options.require_all_founders, clock->BootNs()),
        topology_watch_(options.topology),
        active_expire_(options.active_expire) {
    apply_role_.AdoptMembership(log->start_membership());
    known_peers_.OnApplied(apply_role_.membership());
    std::shared_ptr<const ClusterState> cluster = apply_role_.MakeClusterState();
    info_.SetCluster(cluster);
    topology_watch_.OnApplied(cluster);
    // Answers to the changes that an earlier run asked for must not be taken for this one's.
    next_change_ = options.driver.seed;
    eviction_.wake = [this] {
      if (leads_) jobs_.Wake();
    };
  }

  ~ThreadedReplica() override { Stop(); }

  // --- Replica, io role ------------------------------------------------------------------------
  void SetLane(Lane lane, LaneSink* sink) override {
    if (lanes_.size() <= lane) lanes_.resize(lane + 1);
    lanes_[lane] = sink;
  }
  void Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count) override {
    if (!open_writes_.Open({lane, ticket, clock_->BootNs()})) {
      return Fail(lane, ticket, BatchOutcome::kNotApplied);
    }
    raft_.Add(SubmitEvent{lane, ticket, std::move(body), count});
  }
  void LogTime(Lane lane, uint64_t ticket) override {
    BatchBuilder batch;
    batch.Add(ItemKind::kExpire, 2, 0, {});
    const uint64_t own_ticket = own_writes_.Add([=, this](const BatchReply& reply) {
      const bool applied = reply.outcome == BatchOutcome::kApplied;
      Route(lane, ReadPermission{ticket, applied, /*logs_time=*/true});
    });
    Submit(kOwnLane, own_ticket, batch.Take(), 1);
  }
  void EndTurn(bool is_idle) override { is_idle ? AdvanceAlone() : Advance(); }
  bool SyncsAreQuick() const override { return log_role_.syncs_are_quick(); }
  bool MayReadNow() override {
    // The lease first: while it holds, no other node can have acknowledged anything that the
    // commit index read after it does not cover.
    if (!LeaseHolds()) return false;
    const raft::Index commit = commit_.load(std::memory_order_acquire);
    if (apply_role_.shown() < commit) apply_role_.Show();
    return apply_role_.readable() >= commit;
  }
  void RequestRead(Lane lane, uint64_t ticket) override {
    if (!open_reads_.Open({lane, ticket, clock_->BootNs()})) {
      Route(lane, ReadPermission{ticket, false});
    } else if (LeaseHolds()) {
      apply_role_.GrantRead(commit_.load(std::memory_order_acquire), lane, ticket);
      if (apply_role_.IsSlow()) transport_->Wake();
    } else {
      raft_.Add(ReadEvent{lane, ticket});
    }
  }
  void CancelRead(Lane lane, uint64_t ticket) override { open_reads_.Close(lane, ticket); }
  std::unique_ptr<engine::View> NewView() const override {
    const int64_t estimate_ms =
        clock_->BootNs() / 1'000'000 + expiry_distance_ms_.load(std::memory_order_relaxed);
    return engine_->NewView(PreferOwnClock(clock_->WallMs(), estimate_ms));
  }
  void SubmitWhenCurrent(Lane lane, uint64_t ticket, std::function<std::string()> reply) override {
    RequestOwnRead([=, this](const ReadPermission&) { AnswerInSteps(lane, ticket, reply); });
  }
  void SubmitReload(Lane lane, uint64_t ticket) override {
    worker_.Post([=, this] {
      apply_role_.AwaitShown();
      const bool flushed = SurviveIfFull(engine_->Flush());
      engine_->DropCaches();
      Answer(lane, ticket, [&](resp::Writer& writer) {
        flushed ? writer.Ok() : writer.Error("ERR cannot flush: the disk is full; free some space");
      });
    });
  }
  void AwaitShown() override { apply_role_.AwaitShown(); }

  // --- Replica, any thread ---------------------------------------------------------------------
  void Tell(const std::shared_ptr<const engine::CommitEvents>& events) override { Deliver(events); }
  void Reply(Lane lane, uint64_t ticket, std::string_view reply) override {
    Answer(lane, ticket, [reply](resp::Writer& writer) { writer.Raw(reply); });
  }
  const PresenceStatus* presence() const override { return &apply_role_.presence(); }
  ReplicaInfo Info() const override {
    ReplicaInfo info = info_.Get();
    info.has_lease = LeaseHolds();
    info.failover_pending = failover_.pending();
    info.applied_index = apply_role_.applied();
    if (info.applied_index < options_.driver.raft.hard_state.commit_index) info.loading = true;
    log_role_.sync_latency().AddTo(&info.log_sync_latency);
    if (std::optional<Alarm> alarm = scripts_.CurrentAlarm()) info.alarms.push_back(*alarm);
    info.log_syncs = log_role_.syncs();
    info.log_bytes_written = log_role_.bytes_written();
    info.log_disk_bytes = log_role_.disk_bytes();
    info.expired_keys = apply_role_.expired_keys();
    info.expired_fields = apply_role_.expired_fields();
    info.state_compared_index = peer_reports_.state_compared_index();
    info.state_differs = peer_reports_.state_differs();
    info.clocks_differ = peer_reports_.clocks_differ();
    info.options_differ = peer_reports_.options_differ();
    return info;
  }
  engine::EngineStats EngineStats() const override { return engine_->Stats(); }
  bool DiskNearlyFull() const override {
    return worker_.disk_nearly_full() || peer_reports_.majority_nearly_full();
  }
  void ChangeMembership(MembershipChange change,
                        std::function<void(const ChangeResult&)> done) override {
    PostBack([this, change = std::move(change), done = std::move(done)]() mutable {
      // A node that was alone has not listened so far.
      Status listening = change.add.empty() ? Status::Ok() : transport_->Listen();
      if (!listening.ok()) return done({listening, 0});
      uint64_t ticket = next_change_++;
      change_answers_[ticket] = std::move(done);
      driver_->ChangeMembership(options_.driver.raft.id, ticket, std::move(change));
    });
  }
  void ChangeOptions(const OptionChanges& changes) override {
    if (changes.active_expire) active_expire_.store(*changes.active_expire);
    if (changes.own_clients) apply_role_.SetOwnClientSettings(*changes.own_clients);
    if (changes.caches) engine_->ResizeCaches(*changes.caches);
    PostBack([this, changes] {
      if (changes.script_limits) driver_->set_script_limits(*changes.script_limits);
      if (changes.snapshot_bytes_per_second) sender_->SetRate(*changes.snapshot_bytes_per_second);
    });
  }
  BackupControl& backups() override { return backups_; }
  Failover& failover() override { return failover_; }
  evict::NodeState* eviction() override { return &eviction_; }
  ScriptSupervisor* scripts() override { return &scripts_; }
  const jobs::Board* job_board() const override { return &jobs_.board(); }

  // --- Replica, main thread --------------------------------------------------------------------
  Status Start() override {
    CHECK(!running_);
    if (const auto record = promise_.NextRecord(0)) {
      RETURN_IF_ERROR(log_->PutRecord(kPromiseRecord, *record));
    }
    running_ = true;
    worker_.Start();
    MakeRaftRole();
    log_role_.Start();
    apply_role_.Start(lanes_);
    raft_thread_ = std::thread([this] { RaftMain(); });
    jobs_.Start();
    backups_.Start();
    return Status::Ok();
  }

  void HandOver() override {
    const ReplicaInfo info = info_.Get();
    if (info.role != raft::Role::kLeader || info.peers.empty()) return;
    PostBack([this] { driver_->TransferLeadership(raft::kNoNode); });
    info_.AwaitEndOfLead(std::chrono::seconds(1));
  }

  void Stop() override {
    if (!running_) return;
    running_ = false;
    jobs_.Stop();
    PostBack([this] {
      driver_->Abandon();
      transport_->Stop();
    });
    raft_thread_.join();
    worker_.Stop();
    log_role_.Stop();
    engine_->StopWaitingForRoom();
    apply_role_.Stop();
    // On a full disk nothing is lost: the log holds what the state machine has not flushed.
    SurviveIfFull(engine_->Flush());
    backups_.Stop();
  }

 private:
  void RequestOwnRead(Callbacks<ReadPermission>::Callback done) {
    RequestRead(kOwnLane, own_reads_.Add(std::move(done)));
  }
  // Unlike a client's write, this does not time out while apply is busy.
  void Propose(BatchBuilder items, const std::function<void()>& done) {
    const uint64_t ticket = own_writes_.Add([done](const BatchReply&) { done(); });
    const uint32_t count = items.count();
    raft_.Add(SubmitEvent{kOwnLane, ticket, items.Take(), count});
    Advance();
  }

  void RequestBackupRead(uint64_t ticket) {
    PostBack([this, ticket] {
      RequestOwnRead([this, ticket](const ReadPermission& permission) {
        backups_.OnReadPermission({ticket, permission.granted});
      });
    });
  }

  void AnswerInSteps(Lane lane, uint64_t ticket, const std::function<std::string()>& step) {
    const std::string reply = step();
    if (reply.empty()) return worker_.Post([=, this] { AnswerInSteps(lane, ticket, step); });
    Answer(lane, ticket, [&](resp::Writer& writer) { writer.Raw(reply); });
  }

  JobThreadOptions MakeJobThreadOptions() {
    return {.conditions = [this] { return JobConditions(); },
            .propose = [this](BatchBuilder items, auto done) { Propose(std::move(items), done); },
            .run_locally = [this](auto work, auto done) { worker_.Post([=] { work(), done(); }); }};
  }
  jobs::Conditions JobConditions() {
    const bool leads = leads_;
    if (leads) apply_role_.AwaitShown();
    const int64_t now_ns = clock_->BootNs();
    // Both terms are rounded, so their sum can be a millisecond ahead.
    return {.now_ns = now_ns,
            .expiry_clock_ms = now_ns / 1'000'000 + expiry_distance_ms_.load() - 1,
            .logged_ms = engine_->NewView(0)->now_ms(),
            .applied = apply_role_.shown(),
            .may_propose = leads && !interest().IsExpiryPaused(clock_->WallMs()),
            .active_expire = active_expire_,
            .own_disk_nearly_full = worker_.disk_nearly_full(),
            .cluster_disk_nearly_full = DiskNearlyFull()};
  }

  ScriptSupervisor::Options MakeSupervisorOptions() {
    ScriptSupervisor::Options options;
    options.request_timeout_ns = options_.driver.request_timeout_ns;
    options.wake = [this] { transport_->Wake(); };
    options.submit = [this](std::string batch) {
      driver_->Submit(kNoLane, 0, std::move(batch), 1);
    };
    options.broadcast = [this](std::string_view message) {
      if (interest().machine_version() < engine::kBoundedWork) return;
      for (const raft::Peer& peer : driver_->node().membership().peers) {
        if (peer.id == options_.driver.raft.id) continue;
        transport_->Send(peer.id, wire::Channel::kRaft,
                         wire::MakeFrame(wire::FrameType::kScripts, message));
      }
    };
    return options;
  }

  bool LeaseHolds() const {
    int64_t until = lease_until_.load(std::memory_order_acquire);
    return until == INT64_MAX || (until > 0 && clock_->BootNs() < until);
  }

  // --- raft role -------------------------------------------------------------------------------
  void MakeRaftRole() {
    started_ns_ = now_ns_ = clock_->BootNs();
    DriverOptions options = options_.driver;
    options.raft.earlier_promise_ticks = promise_.recorded_ticks();
    known_peers_.ReadAddition(&options);
    driver_ =
        std::make_unique<RaftDriver>(options, log_, now_ns_, static_cast<DriverOutputs*>(this));
    ReadClock();
    driver_->OnState(*engine_->NewView(0));
    sender_ = std::make_unique<SnapshotSender>(
        engine_, transport_, &worker_, options_.directory + "/snapshot/out",
        options_.snapshot_bytes_per_second, [this](raft::NodeId peer, bool ok, raft::Index index) {
          info_.OnSnapshotSent(ok);
          driver_->OnSnapshotSent(peer, ok, index);
        });
    receiver_ = std::make_unique<SnapshotReceiver>(transport_, &worker_,
                                                   options_.directory + "/snapshot/in",
                                                   [this](const raft::SnapshotMetadata& snapshot) {
                                                     return driver_->OnSnapshotReceived(snapshot);
                                                   });
  }

  void RaftMain() {
    prctl(PR_SET_NAME, "raft");
    transport_->Run(this);
    raft_.Close();
    raft_.Enter();
    sender_->CancelAll();
    raft_.Leave();
  }

  void Enter() override ACQUIRE(raft_.at_work_) {
    raft_.Enter();
    raft_role_.Bind();
  }
  void Leave() override RELEASE(raft_.at_work_) {
    raft_.Leave();
    Advance();
  }

  void OnTurn() override REQUIRES(raft_.at_work_) {
    raft_role_.Assert();
    std::vector<RaftEvent>& events = raft_.TakeAll();
    ReadClock();  // behind it: an entry may not be older than its commands
    Take(events);
    sender_->OnTime(now_ns_);
    scripts_.OnTurn(driver_->node(), driver_->script_limits().steps, apply_role_.shown());
    driver_->Pump();
    const raft::Node& node = driver_->node();
    const bool alone =
        node.membership().peers.size() == 1 && node.membership_index() <= apply_role_.shown();
    apply_role_.ReleaseReads(alone ? node.term() : 0);
    transport_->AcceptForwards(driver_->WantsForwards());
    if (now_ns_ - last_info_ns_ >= kInfoIntervalNs) {
      usage_exchange_.OnTick(node.membership(), interest().machine_version(), now_ns_ / 1'000'000);
      if (const auto target = failover_.Poll(node.GetStatus(), now_ns_)) {
        driver_->TransferLeadership(*target);
      }
      PublishInfo();
    }
    if (now_ns_ - last_topology_ns_ >= kTopologyIntervalNs) TellTopology();
    std::optional<raft::NodeId> successor =
        peer_reports_.OnTurn(driver_->node(), worker_.disk_nearly_full(), now_ns_);
    if (successor) driver_->TransferLeadership(*successor);
    if (now_ns_ - last_timeouts_ns_ >= kTimeoutIntervalNs) TimeOutRequests();
    if (const auto flushed = backups_.PollLogHold(now_ns_)) OnFlushed(*flushed);
    if (auto record = promise_.NextRecord((now_ns_ - started_ns_) / options_.driver.tick_ns)) {
      log_role_.PutRecord(kPromiseRecord, std::move(*record));
    }
  }

  // The driver times out what waits for a majority. This covers what waits for apply.
  void TimeOutRequests() {
    last_timeouts_ns_ = now_ns_;
    const int64_t began_ns = now_ns_ - options_.driver.request_timeout_ns;
    for (const OpenRequests::Request& read : open_reads_.Expire(began_ns)) {
      Route(read.lane, ReadPermission{read.ticket, false});
    }
    const int64_t stalled_ns = apply_stall_.Sample(now_ns_, apply_role_.CpuNs());
    if (stalled_ns < options_.driver.request_timeout_ns) return;
    // Later than the driver, which may know that the write was not applied.
    for (const OpenRequests::Request& write : open_writes_.Expire(began_ns - kTimeoutIntervalNs)) {
      Fail(write.lane, write.ticket, BatchOutcome::kUnknown);
    }
  }

  void SendKeyUses(raft::NodeId to, std::string_view body) {
    // Heartbeats must not queue behind it.
    transport_->Send(to, wire::Channel::kAppend, wire::MakeFrame(wire::FrameType::kKeyUses, body));
  }

  void ExpectWrite(size_t bytes) {
    if (!driver_->ExpectWrite(bytes)) return;
    driver_->PumpBriefly();
    transport_->Flush();
  }

  void TellTopology() {
    last_topology_ns_ = now_ns_;
    const raft::Node& node = driver_->node();
    std::optional<std::vector<std::string>> words =
        topology_watch_.Next(now_ns_, node.GetStatus(), node.membership(),
                             [this](raft::NodeId id) { return transport_->LastContactNs(id); });
    if (!words) return;
    BatchBuilder batch;
    const std::vector<std::string_view> args(words->begin(), words->end());
    batch.Add(ItemKind::kTopology, 2, 0, args);
    const uint64_t ticket = own_writes_.Add(
        [this](const BatchReply&) { PostBack([this] { topology_watch_.OnAnswered(now_ns_); }); });
    driver_->Submit(kOwnLane, ticket, batch.Take(), 1);
    driver_->Pump();
  }

  void Take(std::vector<RaftEvent>& events) {
    for (RaftEvent& event : events) {
      std::visit([this](auto& e) { On(e); }, event);
    }
  }

  // --- any thread that has brought work or done some -------------------------------------------
  // Plays the raft role where that is free, and calls the others for what there is to do now.
  void Advance() {
    TryRaft();
    log_role_.Call();
    apply_role_.Call();
  }
  // The same in a thread that has nothing to do meanwhile: without a hand-over, as far as it goes.
  void AdvanceAlone() {
    TryRaft();
    if (log_role_.TryWrite()) TryRaft();
    if (apply_role_.TryApply()) TryRaft();
    log_role_.Call();
    apply_role_.Call();
  }
  void TryRaft() {
    raft_.TryDo([](const RaftEvent& event) { return event.index() != kLongEvent; },
                [this](std::vector<RaftEvent>& events) {
                  raft_role_.Bind();
                  ReadClock();
                  Take(events);
                  driver_->PumpBriefly();
                  transport_->Flush();
                });
  }

  void ReadClock() {
    now_ns_ = clock_->BootNs();
    if (driver_->node().last_index() == 0) {
      driver_->SetMayFound(history_watch_.MayFound(driver_->node().membership(), now_ns_));
    }
    driver_->OnTime(now_ns_, clock_->WallMs());
  }

  void On(SubmitEvent& e) {
    ExpectWrite(e.body.size());
    driver_->Submit(e.lane, e.ticket, std::move(e.body), e.count);
  }
  void On(ReadEvent& e) { driver_->RequestRead(e.lane, e.ticket); }
  void On(PersistedEvent& e) { driver_->OnPersisted(e.persist_number); }
  void On(AppliedEvent& e) { driver_->OnApplied(e.position, e.own_seq); }
  void On(std::function<void()>& f) { f(); }

  bool OnFrame(raft::NodeId from, const wire::Frame& frame) override {
    raft_role_.Assert();
    // This node may have had no history yet when it accepted the peer.
    if (HistoriesDiffer(known_peers_.HistoryId(from), driver_->stamper().logged().history_id))
      return false;
    switch (frame.type) {
      case wire::FrameType::kRaft: {
        Result<raft::Message> message = wire::DecodeRaft(frame.body);
        if (!message.ok() || message->from != from) return false;
        // The log waits for room: entries would only pile up. The leader sends them again.
        if (log_role_.waits_for_room() && message->type == raft::MessageType::kAppend) return true;
        ReadClock();
        driver_->OnRaftMessage(std::move(*message));
        return true;
      }
      case wire::FrameType::kForward: {
        ExpectWrite(frame.body.size());
        peer::Forward forward;
        if (!forward.ParseFromArray(frame.body.data(), static_cast<int>(frame.body.size()))) {
          return false;
        }
        for (std::string& batch : *forward.mutable_batches()) {
          Status status = CheckForwardedBatch(batch, from, options_.find_command);
          if (!status.ok()) {
            log::error("node {} forwarded an invalid proposal: {}", from, status.message());
            return false;
          }
          driver_->OnForward(std::move(batch));
        }
        return true;
      }
      case wire::FrameType::kSnapshotOffer:
        // The copy that is being installed lies where the next one would be written; the leader
        // offers again.
        if (driver_->awaits_install()) return true;
        receiver_->OnOffer(from, frame.body, driver_->node().commit_index());
        return true;
      case wire::FrameType::kSnapshotChunk:
        receiver_->OnChunk(from, frame.body);
        return true;
      case wire::FrameType::kSnapshotAck:
        sender_->OnAck(from, frame.body, now_ns_);
        return true;
      case wire::FrameType::kStateDigest:
      case wire::FrameType::kDiskState:
      case wire::FrameType::kCopies:
        return peer_reports_.OnFrame(from, frame, now_ns_);
      case wire::FrameType::kKeyUses:
        return usage_exchange_.OnFrame(from, frame.body, now_ns_ / 1'000'000);
      case wire::FrameType::kScripts:
        return scripts_.OnFrame(from, frame.body);
      case wire::FrameType::kChange: {
        Result<wire::AskedChange> asked = wire::DecodeChange(frame.body);
        if (!asked.ok()) return false;
        driver_->ChangeMembership(from, asked->ticket, std::move(asked->change));
        return true;
      }
      case wire::FrameType::kChangeAnswer: {
        Result<wire::AnsweredChange> answered = wire::DecodeChangeAnswer(frame.body);
        if (!answered.ok()) return false;
        driver_->OnChangeAnswer(answered->ticket, answered->result);
        return true;
      }
      case wire::FrameType::kHello:
      case wire::FrameType::kRefusal:
      case wire::FrameType::kJoin:
      case wire::FrameType::kJoinAnswer:
      case wire::FrameType::kPing:
      case wire::FrameType::kChallenge:
      case wire::FrameType::kProof:
        return false;
    }
    return true;  // of a newer version; nothing here depends on it
  }

  // A node that wants in and may not know its id yet.
  void OnJoin(uint64_t connection, std::string_view body) override {
    peer::Join join;
    if (!join.ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
    if (join.has_empty_id()) return AnswerEmptyNode(connection, join);
    if (join.url().empty()) return AnswerJoin(connection, {});
    MembershipChange change;
    change.add.push_back({0, join.url(), join.learner()});
    ChangeMembership(std::move(change), [this, connection](const ChangeResult& result) {
      AnswerJoin(connection, result);
    });
  }
  void AnswerEmptyNode(uint64_t connection, const peer::Join& join) {
    peer::JoinAnswer answer;
    ChangeResult result;
    if (!join.url().empty()) {
      const Result<ReplacementStep> step = Replace({join.empty_id(),
                                                    join.url(),
                                                    join.learner(),
                                                    join.membership_index(),
                                                    {join.added_term(), join.added_index()}});
      if (step.ok()) {
        answer.set_added_index(step->added.index);
        answer.set_added_term(step->added.term);
        if (!step->target) result.added = step->id;
      } else {
        answer.set_wait_reason(step.status().message());
      }
    }
    const raft::Node& node = driver_->node();
    answer.set_from(options_.driver.raft.id);
    answer.set_is_empty(node.term() == 0 && driver_->has_entered() &&
                        !known_peers_.HasSeenDisk(join.empty_id()));
    answer.set_leads(node.role() == raft::Role::kLeader);
    answer.set_membership_index(node.membership_index());
    AnswerJoin(connection, result, std::move(answer));
  }
  Result<ReplacementStep> Replace(const ReplacementRequest& request) {
    ReadClock();
    Result<ReplacementStep> step = PlanReplacement(
        driver_->node(), request,
        [this](raft::NodeId id) { return now_ns_ - transport_->LastContactNs(id); },
        options_.driver.raft.election_ticks * options_.driver.tick_ns);
    if (!step.ok() || !step->target) return step;
    RETURN_IF_ERROR(driver_->ProposeMembership(*step->target));
    log::warn("node {} has an empty disk; {}", step->id,
              step->added.index == 0 ? "removing it" : "adding it as a learner");
    return step;
  }
  void AnswerJoin(uint64_t connection, const ChangeResult& result, peer::JoinAnswer answer = {}) {
    answer.set_error(result.status.ok() ? "" : result.status.message());
    answer.set_cluster(options_.cluster);
    answer.set_id(result.added);
    for (const raft::Peer& peer : driver_->node().membership().peers) {
      peer::Member* member = answer.add_members();
      member->set_id(peer.id);
      member->set_url(peer.url);
      member->set_learner(!peer.promote && raft::IsLearner(driver_->node().membership(), peer.id));
    }
    transport_->AnswerJoin(connection, wire::MakeFrame(wire::FrameType::kJoinAnswer, answer));
  }

  Greeting GreetingTo(raft::NodeId peer) override {
    Greeting greeting = known_peers_.GreetingTo(peer, driver_->node().membership());
    greeting.has_history = driver_->node().last_index() > 0;
    greeting.history_id = driver_->stamper().logged().history_id;
    return greeting;
  }
  void OnContact(raft::NodeId peer, const PeerContact& contact) override {
    history_watch_.OnContact(peer, contact, driver_->node().membership(), now_ns_);
  }
  void OnGreeting(raft::NodeId peer, const Greeting& greeting) override {
    if (greeting.added && driver_->OnAdded(*greeting.added)) RecordAddition();
    if (known_peers_.OnGreeting(peer, greeting)) SetPeers();
  }
  bool KnowsDisk(raft::NodeId peer, uint64_t disk_incarnation) override {
    return known_peers_.KnowsDisk(peer, disk_incarnation, driver_->node().membership());
  }
  std::optional<raft::Index> NotAMember(raft::NodeId peer,
                                        raft::Index peers_membership_index) override {
    return known_peers_.NotAMember(peer, peers_membership_index, driver_->node().membership());
  }
  void OnNotAMember(raft::NodeId peer, raft::Index membership_index) override {
    // It may be behind: then this node was added after what it knows. A node that never was a
    // member waits to be added.
    if (!driver_->added() || membership_index <= driver_->added()->index) return;
    log::info("node {} reports that this node is no longer a member", peer);
    Removed();
  }
  void Removed() {
    if (removed_) return;
    removed_ = true;
    options_.on_removed();
  }

  void OnLinkUp(raft::NodeId peer, wire::Channel channel) override {
    if (channel == wire::Channel::kForward) driver_->OnForwardLinkUp(peer);
    if (channel != wire::Channel::kRaft) return;
    info_.OnLinkUp(peer, clock_->WallMs());
    peer_reports_.OnLinkUp(peer, worker_.disk_nearly_full());
  }
  void OnLinkDown(raft::NodeId peer, wire::Channel channel) override {
    if (channel == wire::Channel::kRaft) info_.OnLinkDown(peer);
  }

  void SendRaft(const raft::Message& message) override {
    // All appends, as one that overtakes another is refused.
    const bool appends = message.type == raft::MessageType::kAppend;
    std::shared_ptr<const std::string> rest;
    std::string frame = wire::EncodeRaft(message, &rest);
    transport_->Send(message.to, appends ? wire::Channel::kAppend : wire::Channel::kRaft,
                     std::move(frame), std::move(rest));
  }
  bool MayForward(raft::NodeId leader, size_t bytes) override {
    // The margin covers the frame's own bytes.
    return transport_->HasCapacity(leader, wire::Channel::kForward, bytes + kMaxForwardBytes);
  }
  void SendForward(raft::NodeId leader, std::vector<std::string> batches) override {
    peer::Forward forward;
    for (std::string& batch : batches) *forward.add_batches() = std::move(batch);
    transport_->Send(leader, wire::Channel::kForward,
                     wire::MakeFrame(wire::FrameType::kForward, forward));
  }
  void Write(uint64_t persist_number, engine::LogWrite write) override {
    log_role_.Write(persist_number, std::move(write));
  }
  void Apply(std::vector<raft::Entry> entries) override {
    apply_role_.SetMade(driver_->pending().last_seq());
    apply_role_.Apply(std::move(entries));
  }
  void GrantRead(raft::Index index, Lane lane, uint64_t ticket) override {
    apply_role_.GrantRead(index, lane, ticket);
  }
  void RefuseRead(Lane lane, uint64_t ticket) override {
    Deliver(lane, ReadPermission{ticket, false});
  }
  void Answer(Lane lane, uint64_t seq, BatchReply reply) override {
    if (seq == 0) {
      Deliver(lane, std::move(reply));
    } else {
      apply_role_.Abandon(seq, lane, std::move(reply));
    }
  }
  void AnswerLost(Lane lane, BatchReply reply) override { Deliver(lane, std::move(reply)); }
  void PublishCommit(raft::Index commit_index) override {
    expiry_distance_ms_.store(driver_->ExpiryClockMs() - now_ns_ / 1'000'000,
                              std::memory_order_relaxed);
    commit_.store(commit_index, std::memory_order_release);
  }
  void PublishLease(int64_t lease_until_ns) override {
    lease_until_.store(lease_until_ns, std::memory_order_release);
  }
  void SendSnapshot(raft::NodeId peer) override {
    sender_->Start(peer, driver_->node().term(), apply_role_.shown(), now_ns_);
  }
  void Install(const raft::SnapshotMetadata& snapshot) override {
    apply_role_.SetMade(driver_->pending().last_seq());
    apply_role_.Install(snapshot);
  }
  void Compact(raft::Position upto, const raft::Membership& membership) override {
    log_role_.Compact(upto, membership);
  }
  void OnMembership(const raft::Membership&) override {
    SetPeers();
    RecordAddition();
    PublishInfo();
  }
  void SetPeers() {
    transport_->SetPeers(known_peers_.UpdateAddresses(driver_->node().membership()));
  }
  void RecordAddition() { known_peers_.RecordAddition(driver_->added(), driver_->has_entered()); }
  void SendChange(raft::NodeId leader, uint64_t ticket, const MembershipChange& change) override {
    transport_->Send(leader, wire::Channel::kRaft, wire::EncodeChange({ticket, change}));
  }
  void AnswerChange(raft::NodeId origin, uint64_t ticket, const ChangeResult& result) override {
    if (origin == options_.driver.raft.id) {
      auto waiting = change_answers_.find(ticket);
      CHECK(waiting != change_answers_.end());
      std::function<void(const ChangeResult&)> done = std::move(waiting->second);
      change_answers_.erase(waiting);
      done(result);
      return;
    }
    transport_->Send(origin, wire::Channel::kRaft, wire::EncodeChangeAnswer({ticket, result}));
  }
  void TakeAppliedMembership(const AppliedMembership& applied) {
    known_peers_.OnApplied(applied);
    if (driver_->added() && applied.IsWithout(options_.driver.raft.id, *driver_->added())) {
      Removed();
    }
    SetPeers();
  }

  void OnRoleChange(raft::Role role, raft::Term term, raft::NodeId leader) override {
    std::string known = leader == raft::kNoNode || role == raft::Role::kLeader
                            ? std::string()
                            : ", leader is node " + std::to_string(leader);
    log::info("became {} at term {}{}", raft::RoleName(role), term, known);
    if (role != raft::Role::kLeader) sender_->CancelAll();
    leads_.store(role == raft::Role::kLeader);
    jobs_.Wake();
    PublishInfo();
  }

  uint8_t MachineVersion(uint8_t unheard) const override {
    return known_peers_.MachineVersion(driver_->node().membership(), unheard);
  }
  bool HasListeners() const override { return interest().keys() || interest().messages(); }

  void PublishInfo() {
    last_info_ns_ = now_ns_;
    apply_role_.ShowSoon();  // nobody else may ask for long
    WarnOfChanges();
    info_.SetAlarms(history_watch_.Alarms(driver_->node().last_index() == 0, now_ns_));
    const raft::NodeStatus status = driver_->node().GetStatus();
    info_.PublishSnapshots(*driver_, *sender_, *receiver_);
    info_.Publish(*driver_, status, peer_reports_.Copies(status, now_ns_),
                  driver_->MachineVersion(), now_ns_);
  }

  void WarnOfChanges() {
    const uint64_t transfers = driver_->slow_disk_transfers();
    if (std::exchange(warned_transfers_, transfers) != transfers) {
      log::warn("transferring leadership: this node's disk syncs much more slowly than its peers'");
    }
    const int64_t offset_ms = driver_->stamper().logged().expiry_offset_ms;
    if (std::exchange(warned_offset_ms_, offset_ms) != offset_ms) {
      log::warn("the wall clock was stepped; the expiry clock runs {} ms ahead of it", offset_ms);
    }
  }

  void OnFlushed(raft::Position flushed) {
    // Peers that fetch a snapshot can make the log long, but may not fill the disk.
    raft::Index keep_after = worker_.disk_nearly_full() ? UINT64_MAX : sender_->KeepAfter(now_ns_);
    driver_->OnFlushed(flushed, std::min(keep_after, backups_.HoldLog(flushed)));
  }

  // --- apply role ------------------------------------------------------------------------------
  void OnApplied(raft::Position position, uint64_t own_seq) override {
    raft_.Add(AppliedEvent{position, own_seq});
  }
  void OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t own_seq) override {
    PostBack([this, snapshot, own_seq] {
      info_.OnSnapshotInstalled();
      peer_reports_.OnInstalled();
      driver_->OnState(*engine_->NewView(0));
      driver_->OnInstalled(snapshot, own_seq);
    });
  }
  void OnAppliedMembership(const AppliedMembership& membership) override {
    PostBack([this, membership] { TakeAppliedMembership(membership); });
  }
  void OnAppliedTopology(std::shared_ptr<const ClusterState> state) override {
    PostBack([this, state] { topology_watch_.OnApplied(state); });
    const std::shared_ptr<const ClusterState> before = info_.SetCluster(state);
    if (std::optional<std::string> moved = SwitchMasterMessage(before->topology, state->topology)) {
      log::info("the leader's client address changed: {}", *moved);
    }
  }
  void OnDigests(std::vector<DigestPoint> points) override {
    PostBack([this, points = std::move(points)] {
      for (const DigestPoint& point : points) peer_reports_.OnApplied(point);
    });
  }

  // --- any role --------------------------------------------------------------------------------
  void PostBack(std::function<void()> done) { raft_.Put(std::move(done)); }
  void Deliver(const std::shared_ptr<const engine::CommitEvents>& events) override {
    if (events == nullptr) return;
    for (LaneSink* lane : lanes_) lane->Deliver(events);
  }
  void Deliver(Lane lane, BatchReply reply) override {
    if (open_writes_.Close(lane, reply.ticket)) Route(lane, std::move(reply));
  }
  void Fail(Lane lane, uint64_t ticket, BatchOutcome outcome) {
    BatchReply reply;
    reply.ticket = ticket;
    reply.outcome = outcome;
    Route(lane, std::move(reply));
  }
  void Route(Lane lane, BatchReply reply) {
    if (lane == kNoLane) return;
    if (lane == kOwnLane) return own_writes_.Call(reply);
    CHECK_LT(lane, lanes_.size());
    info_.CountOutcome(reply.outcome);
    lanes_[lane]->Deliver(std::move(reply));
  }
  // Of what is answered like a batch of one command.
  void Answer(Lane lane, uint64_t ticket, const std::function<void(resp::Writer&)>& write) {
    BatchReply reply;
    reply.ticket = ticket;
    resp::Writer writer(&reply.bytes, 2);
    write(writer);
    reply.ends.push_back({.at = reply.bytes.size()});
    Deliver(lane, std::move(reply));
  }
  void Deliver(Lane lane, ReadPermission permission) override {
    if (open_reads_.Close(lane, permission.ticket)) Route(lane, permission);
  }
  void Route(Lane lane, ReadPermission permission) {
    if (lane == kOwnLane) return own_reads_.Call(permission);
    CHECK_LT(lane, lanes_.size());
    lanes_[lane]->Deliver(permission);
  }

  const ThreadedReplicaOptions options_;
  const Clock* const clock_;
  engine::Engine* const engine_;
  engine::LogStore* const log_;
  Transport* const transport_;
  std::vector<LaneSink*> lanes_;
  bool running_ = false;  // main thread

  evict::NodeState eviction_{clock_->BootNs() / 1'000'000};
  evict::UsageExchange usage_exchange_{
      &eviction_.usage, options_.driver.raft.id, options_.driver.seed,
      [this](raft::NodeId to, std::string_view body) { SendKeyUses(to, body); }};
  ScriptSupervisor scripts_{MakeSupervisorOptions(), clock_};
  Strand<RaftEvent> raft_;
  LogRole log_role_;
  ApplyRole apply_role_;
  Worker worker_;
  BackupService backups_;
  PublishedInfo info_;
  JobThread jobs_{MakeJobThreadOptions(), engine_,
                  jobs::MakeAllJobs({.engine = engine_,
                                     .eviction = &eviction_,
                                     .writes = &eviction_.writes,
                                     .seed = options_.driver.seed})};
  Failover failover_;
  Callbacks<ReadPermission> own_reads_;
  Callbacks<BatchReply> own_writes_;
  OpenRequests open_reads_;
  OpenRequests open_writes_;

  // The read gate (MayReadNow).
  std::atomic<int64_t> lease_until_{0};
  std::atomic<raft::Index> commit_{0};
  // The expiry clock minus the monotonic clock.
  std::atomic<int64_t> expiry_distance_ms_{0};

  // raft role
  ThreadRole raft_role_;
  std::unique_ptr<RaftDriver> driver_;
  std::unique_ptr<SnapshotSender> sender_;
  std::unique_ptr<SnapshotReceiver> receiver_;
  int64_t now_ns_ = 0;
  int64_t started_ns_ = 0;
  int64_t last_timeouts_ns_ = 0;
  StallDetector apply_stall_;
  uint64_t warned_transfers_ = 0;
  int64_t warned_offset_ms_ = 0;
  int64_t last_info_ns_ = 0;
  int64_t last_topology_ns_ = 0;
  KnownPeers known_peers_;
  PeerReports peer_reports_;
  LeasePromise promise_;
  HistoryWatch history_watch_;
  TopologyWatch topology_watch_;
  bool removed_ = false;
  uint64_t next_change_ = 1;
  std::map<uint64_t, std::function<void(const ChangeResult&)>> change_answers_;

  std::atomic<bool> active_expire_;
  std::atomic<bool> leads_{false};

  std::thread raft_thread_;
};

}  // namespace

std::unique_ptr<OwnedReplica> MakeThreadedReplica(const ThreadedReplicaOptions& options,
                                                  const Clock* clock, engine::Engine* engine,
                                                  engine::LogStore* log, Transport* transport) {
  return std::make_unique<ThreadedReplica>(options, clock, engine, log, transport);
}

}  // namespace metastore::replica
