#include "replica/threaded_replica.h"

#include <algorithm>
#include <atomic>
#include <utility>
#include <variant>

#include "base/os/thread.h"
#include "base/queue_bytes.h"
#include "base/strand.h"
#include "disk/damage.h"
#include "disk/layout.h"
#include "disk/storage.h"
#include "disk/volumes.h"
#include "engine/reads/hung_reads.h"
#include "machine/cluster_topology.h"
#include "machine/presence/status.h"
#include "replica/catch_up.h"
#include "replica/freshness_probe.h"
#include "replica/full_disk.h"
#include "replica/jobs/all_jobs.h"
#include "replica/jobs/job_thread.h"
#include "replica/patience.h"
#include "replica/peers/peer_calls.h"
#include "replica/peers/snapshot_transfer.h"
#include "replica/roles/apply_role.h"
#include "replica/roles/log_role.h"
#include "replica/roles/worker.h"
#include "replica/scripts/supervisor.h"

namespace metastore::replica {
namespace {

constexpr int64_t kWorkPerSlowReadNs = 5'000'000;
// At shutdown, for draining the clients and again for the transfer.
constexpr int64_t kHandoverStepNs = 1'000'000'000;

// --- what comes to the raft role -----------------------------------------------------------------
struct SubmitEvent {
  Lane lane;
  uint64_t ticket;
  std::string body;
  uint32_t count;
  uint64_t absences = UINT64_MAX;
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

class ThreadedReplica : public OwnedReplica, private RaftHost, private ApplyOutputs {
 public:
  ThreadedReplica(const ThreadedReplicaOptions& options, const Clock* clock, engine::Engine* engine,
                  engine::LogStore* log, Transport* transport)
      : options_(options),
        clock_(clock),
        engine_(engine),
        log_(log),
        transport_(transport),
        raft_([transport] { transport->Wake(); }),
        log_role_(
            {.directory = options.directory,
             .disk_reserve_bytes = options.disk_reserve_bytes,
             .on_persisted = [this](uint64_t number) { raft_.Add(PersistedEvent{number}); },
             .on_compacted =
                 [this](raft::Index upto) { Post([this, upto] { driver().OnCompacted(upto); }); },
             .after_turn = [this] { Advance(); },
             .latency_events = &latency_events()},
            log, clock),
        apply_role_(
            {.node = options.driver.raft.id,
             .incarnation = options.driver.incarnation,
             .snapshot_directory = engine::PathOf(options.directory, engine::Part::kSnapshotIn),
             .master_by_tls = options.master_by_tls,
             .own_clients = options.own_clients,
             .find_command = options.find_command,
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
                 .post_back = [this](auto done) { Post(std::move(done)); },
                 .on_flushed = [this](raft::Position flushed) { OnFlushed(flushed); },
                 .applied_index = [this] { return apply_role_.shown(); },
                 .apply_busy_ns = [this] { return apply_role_.busy_ns(); },
                 .release_spare_log_files = [this] { log_role_.ReleaseSpares(); },
                 .after_disk_check = [this] { WatchDisk(); },
                 .maintain_log = [this](raft::Index flushed) { log_role_.Maintain(flushed); },
                 .log_damaged_through = [log] { return log->DamagedThrough(); }},
                engine, clock),
        active_expire_(options.active_expire) {
    apply_role_.prefetcher().SetCacheBytes(options.block_cache_bytes);
    apply_role_.AdoptMembership(log->start_membership());
    role_.Adopt(apply_role_.membership(), apply_role_.MakeClusterState());
    RouteFrames();
    space_limit().wake = [this] {
      if (leads_) jobs_.Wake();
    };
  }

  ~ThreadedReplica() override { Stop(); }

  // --- Replica, io role ------------------------------------------------------------------------
  void SetLane(Lane lane, LaneSink* sink) override { replies_.SetLane(lane, sink); }
  void Submit(Lane lane, uint64_t ticket, std::string body, uint32_t count) override {
    SubmitAfter(UINT64_MAX, lane, ticket, std::move(body), count);
  }
  void SubmitAfter(uint64_t absences, Lane lane, uint64_t ticket, std::string body,
                   uint32_t count) override {
    if (!replies_.OpenWrite(lane, ticket)) return;
    raft_.Add(SubmitEvent{lane, ticket, std::move(body), count, absences});
  }
  void LogTime(Lane lane, uint64_t ticket) override {
    BatchBuilder batch;
    batch.Add(ItemKind::kExpire, 2, 0, {});
    const ReplyAddress own = replies_.OwnWrite([=, this](const BatchReply& reply) {
      replies_.OnTimeLogged(lane, ticket, reply.outcome == BatchOutcome::kApplied);
    });
    Submit(own.lane, own.ticket, batch.Take(), 1);
  }
  void EndTurn(bool is_idle) override { is_idle ? AdvanceAlone() : Advance(); }
  bool SyncsAreQuick() const override { return log_role_.syncs_are_quick(); }
  uint64_t WindowBytes() const override { return role_.window_bytes(); }
  int64_t RoundNs() const override { return role_.round_ns(); }
  bool MayReadNow() override { return role_.gate().MayReadNow(apply_role_); }
  void RequestRead(Lane lane, uint64_t ticket) override {
    if (!replies_.OpenRead(lane, ticket)) return;
    if (const std::optional<raft::Index> index = role_.gate().ReadIndex()) {
      apply_role_.GrantRead(*index, lane, ticket);
      if (apply_role_.IsSlow()) transport_->Wake();
    } else {
      raft_.Add(ReadEvent{lane, ticket});
    }
  }
  void CancelRead(Lane lane, uint64_t ticket) override { replies_.CancelRead(lane, ticket); }
  std::unique_ptr<engine::View> NewView() const override {
    return engine_->NewView(role_.gate().ViewTimeMs());
  }
  void SubmitWhenCurrent(Lane lane, uint64_t ticket, std::function<std::string()> reply) override {
    RequestOwnRead([=, this](const ReadPermission&) { AnswerInSteps(lane, ticket, reply); });
  }
  void SubmitReload(Lane lane, uint64_t ticket) override {
    worker_.Post([=, this] {
      apply_role_.AwaitShown();
      const bool flushed = SurviveIfFull(engine_->Flush());
      engine_->DropCaches();
      Reply(lane, ticket,
            flushed ? "+OK\r\n" : "-ERR cannot flush: the disk is full; free some space\r\n");
    });
  }
  void AwaitShown() override { apply_role_.AwaitShown(); }
  bool ShowAnsweredWrites() override {
    const raft::Index answered = answered_.load(std::memory_order_acquire);
    if (apply_role_.shown() < answered) apply_role_.AwaitShown();
    return apply_role_.shown() >= answered;
  }

  // --- Replica, any thread ---------------------------------------------------------------------
  void Tell(const std::shared_ptr<const engine::CommitEvents>& events) override {
    replies_.Deliver(events);
  }
  bool MayTellMessages() const override {
    return intake().is_alone && !intake().messages_are_recorded &&
           std::ranges::all_of(replies_.lanes(), &LaneSink::HasRoomForEvents);
  }
  bool TellAt(raft::Index index,
              const std::shared_ptr<const engine::CommitEvents>& events) override {
    return apply_role_.told() >= index && replies_.DeliverUnlessPast(index, events);
  }
  void Reply(Lane lane, uint64_t ticket, std::string_view reply) override {
    replies_.Reply(lane, ticket, std::string(reply));
  }
  const PresenceStatus* presence() const override { return &apply_role_.presence(); }
  ReplicaInfo Info() const override {
    ReplicaInfo info = role_.Info();
    info.applied_index = apply_role_.applied();
    info.unapplied_messages = apply_role_.answered() - info.applied_index;
    if (info.applied_index < options_.driver.raft.hard_state.commit_index) info.loading = true;
    log_role_.sync_latency().AddTo(&info.log_sync_latency);
    if (std::optional<Alarm> alarm = scripts_.CurrentAlarm()) info.alarms.push_back(*alarm);
    info.log_syncs = log_role_.syncs();
    info.log_bytes_written = log_role_.bytes_written();
    info.log_disk_bytes = log_role_.disk_bytes();
    info.expired_keys = apply_role_.expired_keys();
    info.expired_fields = apply_role_.expired_fields();
    return info;
  }
  void WatchCopies() override {
    if (role_.WatchCopies()) transport_->Wake();
  }
  engine::EngineStats EngineStats() const override { return engine_->Stats(); }
  bool DiskNearlyFull() const override {
    return worker_.disk_nearly_full() || role_.majority_nearly_full();
  }
  void ChangeMembership(MembershipChange change, ChangeDone done) override {
    role_.ChangeMembership(std::move(change),
                           [this, done = std::move(done)](const ChangeResult& result) {
                             done(WithActualCause(result, *this));
                           });
  }
  void ChangeOptions(const OptionChanges& changes) override {
    if (changes.active_expire) active_expire_.store(*changes.active_expire);
    if (changes.own_clients) apply_role_.SetOwnClientSettings(*changes.own_clients);
    if (changes.caches) engine_->ResizeCaches(*changes.caches);
    if (const auto bytes = changes.prefetch_cache_bytes) {
      apply_role_.prefetcher().SetCacheBytes(*bytes);
    }
    Post([this, changes] {
      if (changes.script_limits) driver().set_script_limits(*changes.script_limits);
      if (changes.command_memory_bytes) {
        const uint64_t lasting_bytes = changes.lasting_command_memory_bytes;
        driver().set_command_memory_bytes(*changes.command_memory_bytes, lasting_bytes);
        role_.reports().SetCommandMemoryBytes(*changes.command_memory_bytes, lasting_bytes);
      }
      if (changes.log_cache_bytes) {
        driver().Resize(*changes.log_cache_bytes,
                        QueueBytes(options_.driver.raft.max_unapplied_bytes),
                        QueueBytes(options_.driver.limits.forwarded_bytes));
      }
      if (changes.snapshot_bytes_per_second) sender_.SetRate(*changes.snapshot_bytes_per_second);
    });
  }
  Failover& failover() override { return role_.failover(); }
  ScriptSupervisor* scripts() override { return &scripts_; }
  PeerCalls* peer_calls() override { return &peer_calls_; }
  const jobs::Board& job_board() const override { return jobs_.board(); }

  // --- Replica, main thread --------------------------------------------------------------------
  void AddPart(Part* part) override { parts_.push_back(part); }
  PartHost MakePartHost() override {
    return {.engine = engine_,
            .log = log_,
            .worker = &worker_,
            .id = options_.driver.raft.id,
            .seed = options_.driver.seed,
            .transport = transport_,
            .peers = &role_.peers(),
            .changes = [this] { return apply_role_.changes(); },
            .read_barrier = [this](auto done) { ReadBarrier(std::move(done)); },
            .log_bytes_after = [this](auto index) { return driver().LogBytesBehind(index); }};
  }

  Status Start() override {
    CHECK(!running_);
    RETURN_IF_ERROR(role_.Start(log_, *engine_->NewView(0),
                                std::bind_front(&engine::LogStore::PutRecord, log_)));
    freshness_probe_.Start(options_.driver.raft.hard_state.commit_index);
    running_ = true;
    worker_.Start();
    log_role_.Start();
    apply_role_.Start(replies_.lanes());
    raft_thread_ = os::Thread([this] { RaftMain(); });
    jobs_.Start();
    for (Part* part : parts_) part->Start();
    return Status::Ok();
  }

  void HandOver() override {
    const ReplicaInfo info = role_.Info();
    if (info.peers.empty()) return;
    // The flag outlives this call if the raft role is slow.
    const auto has_begun = std::make_shared<std::atomic<bool>>(false);
    Post([this, has_begun] {
      driver().TransferLeadership(raft::kNoNode);
      *has_begun = true;
    });
    role_.published().Await([&] { return *has_begun && intake().handover == HandoverPhase::kNone; },
                            std::chrono::nanoseconds(2 * PatienceNs(*this, kHandoverStepNs)));
  }

  void Stop() override {
    if (!running_) return;
    running_ = false;
    engine_->StopWaitingForRoom();
    jobs_.Stop();
    peer_calls_.Stop();
    Post([this] {
      driver().Abandon();
      transport_->Stop();
    });
    raft_thread_.Join();
    worker_.Stop();
    log_role_.Stop();
    apply_role_.Stop();
    // On a full disk nothing is lost: the log holds what the state machine has not flushed.
    if (SurviveIfFull(engine_->Flush())) SurviveIfFull(log_->Maintain(/*has_flushed=*/true));
    for (Part* part : parts_) part->Stop();
  }

 private:
  void RequestOwnRead(Callbacks<ReadPermission>::Callback done) {
    const ReplyAddress own = replies_.OwnRead(std::move(done));
    RequestRead(own.lane, own.ticket);
  }
  // Unlike a client's write, this does not time out while apply is busy.
  void Propose(BatchBuilder items, const std::function<void()>& done) {
    const ReplyAddress own = replies_.OwnWrite([done](const BatchReply&) { done(); });
    const uint32_t count = items.count();
    raft_.Add(SubmitEvent{own.lane, own.ticket, items.Take(), count});
    Advance();
  }

  void ReadBarrier(const std::function<void(bool granted)>& done) {
    Post([this, done] { RequestOwnRead([done](const auto& answer) { done(answer.granted); }); });
  }

  void AnswerInSteps(Lane lane, uint64_t ticket, const std::function<std::string()>& step) {
    std::string reply = step();
    if (reply.empty()) return worker_.Post([=, this] { AnswerInSteps(lane, ticket, step); });
    replies_.Reply(lane, ticket, std::move(reply));
  }

  JobThreadOptions MakeJobThreadOptions() {
    return {.conditions = [this] { return JobConditions(); },
            .is_idle = [this] { return intake().is_idle.load(); },
            .propose = [this](BatchBuilder items, auto done) { Propose(std::move(items), done); },
            .run_locally = [this](auto work, auto done) { worker_.Post([=] { work(), done(); }); }};
  }
  jobs::Conditions JobConditions() {
    const bool leads = leads_;
    if (leads) apply_role_.AwaitShown();
    const int64_t now_ns = clock_->BootNs();
    // Both terms are rounded, so their sum can be a millisecond ahead.
    return {.now_ns = now_ns,
            .expiry_clock_ms = role_.gate().ExpiryClockMs(now_ns) - 1,
            .logged_ms = engine_->NewView(0)->now_ms(),
            .applied = apply_role_.shown(),
            .may_propose = leads && !interest().IsExpiryPaused(clock_->WallMs()),
            .active_expire = active_expire_,
            .own_disk_nearly_full = worker_.disk_nearly_full(),
            .cluster_disk_nearly_full = DiskNearlyFull(),
            // Never 0: a node that has just started has read nothing, but its caches are empty.
            .disk_reads = 1 + apply_role_.prefetcher().reads()};
  }

  ScriptSupervisor::Options MakeSupervisorOptions() {
    ScriptSupervisor::Options options;
    options.request_timeout_ns = options_.driver.request_timeout_ns;
    options.wake = [this] { transport_->Wake(); };
    options.submit = [this](std::string batch) { driver().SubmitVerdict(std::move(batch)); };
    options.broadcast = [this](std::string_view message) {
      for (const raft::Peer& peer : driver().node().membership().peers) {
        if (peer.id == options_.driver.raft.id) continue;
        transport_->Send(peer.id, wire::Channel::kRaft,
                         wire::MakeFrame(wire::FrameType::kScripts, message));
      }
    };
    return options;
  }

  // --- raft role -------------------------------------------------------------------------------
  void RouteFrames() {
    using enum wire::FrameType;
    PeerRouter& peers = role_.peers();
    peers.Handle({kSnapshotOffer, kSnapshotChunk, kSnapshotAck}, [this](auto from, auto& frame) {
      if (frame.type == kSnapshotChunk) receiver_.OnChunk(from, frame.body);
      if (frame.type == kSnapshotAck) sender_.OnAck(from, frame.body, role_.now_ns());
      // The copy that is being installed lies where the next one would be written; the leader
      // offers again.
      if (frame.type == kSnapshotOffer && !driver().awaits_install()) {
        receiver_.OnOffer(from, frame.body, driver().StaleSnapshotIndex());
      }
      return true;
    });
    peers.Handle({kScripts},
                 [this](auto from, auto& frame) { return scripts_.OnFrame(from, frame.body); });
  }

  void RaftMain() {
    os::NameThread("raft");
    transport_->Run(&role_);
    raft_.Close();
    raft_.Enter();
    sender_.CancelAll();
    raft_.Leave();
  }

  void Enter() override ACQUIRE(raft_.at_work_) { raft_.Enter(); }
  void Leave() override RELEASE(raft_.at_work_) {
    const bool publishes = std::exchange(has_held_messages_, false);
    raft_.Leave();
    if (publishes) apply_role_.TryPublish();
    Advance();
  }

  void OnTurn() override REQUIRES(raft_.at_work_) {
    std::vector<RaftEvent>& events = raft_.TakeAll();
    role_.ReadClock();  // behind it: an entry may not be older than its commands
    Take(events);
    const raft::Node& node = driver().node();
    sender_.OnTime(role_.now_ns());
    scripts_.OnTurn(node, driver().script_limits().steps, apply_role_.shown());
    peer_calls_.OnTurn(role_.now_ns());
    role_.Turn();
    const bool alone =
        node.membership().peers.size() == 1 && node.membership_index() <= apply_role_.shown();
    apply_role_.ReleaseReads(alone ? node.term() : 0);
    const int64_t now_ns = role_.now_ns();
    for (Part* part : parts_) {
      part->OnTurn(node, now_ns);
      if (const auto flushed = part->PollLogHold(now_ns)) OnFlushed(*flushed);
    }
    freshness_probe_.OnTurn(now_ns);
  }

  void Take(std::vector<RaftEvent>& events) {
    const uint64_t hung_reads = engine::HungReads();
    if (std::exchange(hung_reads_, hung_reads) != hung_reads) role_.OnHungRead();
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
                  role_.ReadClock();
                  Take(events);
                  role_.TurnBriefly();
                });
  }

  void On(SubmitEvent& e) {
    role_.Submit(e.lane, e.ticket, std::move(e.body), e.count, e.absences);
  }
  void On(ReadEvent& e) { driver().RequestRead(e.lane, e.ticket); }
  void On(PersistedEvent& e) { driver().OnPersisted(e.persist_number); }
  void On(AppliedEvent& e) { driver().OnApplied(e.position, e.own_seq); }
  void On(std::function<void()>& f) { f(); }

  // --- RaftHost --------------------------------------------------------------------------------
  void Post(std::function<void()> work) override { raft_.Put(std::move(work)); }
  std::optional<std::string> GetRecord(const std::string& name) const override {
    return log_->GetRecord(name);
  }
  void PutRecord(std::string name, std::string value) override {
    log_role_.PutRecord(std::move(name), std::move(value));
  }
  bool LogWaitsForRoom() const override { return log_role_.waits_for_room(); }
  bool OwnDiskNearlyFull() const override { return worker_.disk_nearly_full(); }
  // On the worker's thread.
  void WatchDisk() {
    intake().disk_is_near_floor =
        role_.reports().ReportNearFloor(FreeDiskBytes(engine::FullestVolume(options_.directory)) <
                                        NearFloorBytes(options_.disk_reserve_bytes));
    std::ranges::for_each(parts_, &Part::WatchDisk);
  }
  bool LacksStorage() const override { return engine::storage::IsAwaited(); }
  bool StateIsDamaged() const override {
    return engine::Damage::OfProcess().Has(engine::Damage::kState);
  }
  // A disk that answers, however slowly, is progress too.
  int64_t ApplyCpuNs() override {
    const auto reads = static_cast<int64_t>(apply_role_.prefetcher().reads());
    return apply_role_.CpuNs() + reads * kWorkPerSlowReadNs;
  }
  bool AwaitsVerdict() const override { return scripts_.log().IsHeld(); }
  void LookAhead(const std::vector<raft::Entry>& entries) override {
    scripts_.log().OnCommitted(entries, apply_role_.shown());
  }
  void Write(uint64_t persist_number, engine::LogWrite write) override {
    apply_role_.prefetcher().OnAppended(write.entries);
    log_role_.Write(persist_number, std::move(write), driver().AwaitsSync());
  }
  void Apply(std::vector<raft::Entry> entries) override {
    current_term_.term.store(driver().leader_changes() == 0 ? UINT64_MAX : driver().node().term(),
                             std::memory_order_relaxed);
    apply_role_.SetMade(driver().pending().last_seq());
    apply_role_.Apply(std::move(entries));
  }
  void PublishEarly(std::vector<raft::Entry> entries) override {
    apply_role_.PublishEarly(std::move(entries));
    has_held_messages_ = true;
  }
  void GrantRead(raft::Index index, Lane lane, uint64_t ticket) override {
    apply_role_.GrantRead(index, lane, ticket);
  }
  void Abandon(uint64_t seq, Lane lane, BatchReply reply) override {
    apply_role_.Abandon(seq, lane, std::move(reply));
  }
  void SendSnapshot(raft::NodeId peer) override {
    sender_.Start(peer, driver().node().term(), apply_role_.shown(), role_.now_ns());
  }
  void Install(const raft::SnapshotMetadata& snapshot) override {
    apply_role_.SetMade(driver().pending().last_seq());
    apply_role_.Install(snapshot);
  }
  void Compact(raft::Position upto, const raft::Membership& membership) override {
    log_role_.Compact(upto, membership);
  }
  bool HasListeners() const override {
    return interest().keys() || interest().messages() || presence()->has_own_waits();
  }
  void OnLeadership(bool leads) override {
    if (!leads) sender_.CancelAll();
    leads_.store(leads);
    jobs_.Wake();
  }
  void BeforePublish(PublishedInfo& info) override {
    apply_role_.ShowSoon();  // nobody else may ask for long
    info.PublishSnapshots(driver(), sender_, receiver_);
  }

  void OnFlushed(raft::Position flushed) {
    // Peers that fetch a snapshot can make the log long, but may not fill the disk.
    raft::Index keep_after =
        worker_.disk_nearly_full() ? UINT64_MAX : sender_.KeepAfter(role_.now_ns());
    for (Part* part : parts_) keep_after = std::min(keep_after, part->HoldLog(flushed));
    driver().OnFlushed(flushed, keep_after);
  }

  // --- apply role ------------------------------------------------------------------------------
  void OnApplied(raft::Position position, uint64_t own_seq) override {
    raft_.Add(AppliedEvent{position, own_seq});
  }
  void OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t own_seq) override {
    Post([=, this] { role_.OnInstalled(snapshot, own_seq, *engine_->NewView(0)); });
  }
  void OnAppliedMembership(const AppliedMembership& membership) override {
    Post([this, membership] { role_.OnAppliedMembership(membership); });
  }
  void OnAppliedTopology(std::shared_ptr<const ClusterState> state) override {
    role_.OnAppliedTopology(state);
  }
  void OnDigests(std::vector<DigestPoint> points) override {
    Post([this, points = std::move(points)] {
      for (const DigestPoint& point : points) role_.reports().OnApplied(point);
    });
  }
  void Deliver(const std::shared_ptr<const engine::CommitEvents>& events) override {
    answered_.store(apply_role_.applied(), std::memory_order_release);
    replies_.Deliver(events);
  }
  void Deliver(Lane lane, BatchReply reply) override {
    answered_.store(apply_role_.applied(), std::memory_order_release);
    replies_.Deliver(lane, std::move(reply));
  }
  void Deliver(Lane lane, ReadPermission permission) override {
    replies_.Deliver(lane, std::move(permission));
  }

  RaftDriver& driver() { return role_.driver(); }

  const ThreadedReplicaOptions options_;
  const Clock* const clock_;
  engine::Engine* const engine_;
  engine::LogStore* const log_;
  Transport* const transport_;
  CurrentTerm& current_term_ = interest().Shared<CurrentTerm>();
  bool running_ = false;  // main thread

  ScriptSupervisor scripts_{MakeSupervisorOptions(), clock_};
  Strand<RaftEvent> raft_;
  RaftRole role_{options_, clock_, transport_, this, &intake(), &interest().sentinels()};
  ReplyRouter& replies_ = role_.replies();
  PeerCalls peer_calls_{{.first_call = options_.driver.seed,
                         .post = [this](auto work) { Post(std::move(work)); },
                         .info = [this] { return role_.Info(); },
                         .round_ns = [this] { return RoundNs(); }},
                        clock_,
                        transport_,
                        &role_.peers()};
  LogRole log_role_;
  ApplyRole apply_role_;
  Worker worker_;
  std::vector<Part*> parts_;
  JobThread jobs_{MakeJobThreadOptions(), engine_,
                  jobs::MakeAllJobs(
                      {.engine = engine_, .interest = &interest(), .seed = options_.driver.seed})};

  // raft role
  bool has_held_messages_ = false;  // they have been given to apply in this turn
  uint64_t hung_reads_ = engine::HungReads();
  SnapshotSender sender_{engine_,
                         transport_,
                         &worker_,
                         engine::PathOf(options_.directory, engine::Part::kSnapshotOut),
                         options_.snapshot_bytes_per_second,
                         [this](raft::NodeId peer, bool ok, raft::Index index) {
                           role_.published().OnSnapshotSent(ok);
                           driver().OnSnapshotSent(peer, ok, index);
                         }};
  SnapshotReceiver receiver_{
      transport_, &worker_, engine::PathOf(options_.directory, engine::Part::kSnapshotIn),
      [this](const auto& snapshot) { return driver().OnSnapshotReceived(snapshot); }};
  FreshnessProbe freshness_probe_{&freshness(), &role_.gate(), &apply_role_,
                                  [this](auto done) { RequestOwnRead(std::move(done)); }};

  std::atomic<raft::Index> answered_{0};  // covers every write whose reply or event has left apply
  std::atomic<bool> active_expire_;
  std::atomic<bool> leads_{false};

  os::Thread raft_thread_;
};

}  // namespace

std::unique_ptr<OwnedReplica> MakeThreadedReplica(const ThreadedReplicaOptions& options,
                                                  const Clock* clock, engine::Engine* engine,
                                                  engine::LogStore* log, Transport* transport) {
  return std::make_unique<ThreadedReplica>(options, clock, engine, log, transport);
}

}  // namespace metastore::replica
