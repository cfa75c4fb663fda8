#include "tests/support/simulated_replica.h"

#include <algorithm>
#include <bit>

#include "tests/support/state_check.h"

namespace metastore::replica {
namespace {

constexpr int64_t kApplyCpuNs = 10'000'000;

}  // namespace

uint64_t DrawSize(Random& random, uint64_t most) {
  const uint64_t least = uint64_t{1} << random.Uniform(std::bit_width(most));
  return std::min(most, least + random.Uniform(least));
}

void DrawLimits(Random& random, DriverOptions* options) {
  const auto draw = [&random](auto& limit, uint64_t most) {
    if (!random.OneIn(3)) limit = DrawSize(random, most);
  };
  raft::Config& raft = options->raft;
  DriverLimits& limits = options->limits;
  for (size_t* bytes :
       {&raft.max_append_bytes, &raft.max_inflight_bytes, &raft.max_uncommitted_bytes,
        &raft.cache_bytes, &raft.max_apply_bytes, &raft.max_unapplied_bytes, &limits.entry_bytes,
        &limits.forwarded_bytes, &limits.forward_frame_bytes, &limits.log_read_bytes,
        &limits.least_window_bytes}) {
    draw(*bytes, 16 << 10);
  }
  for (size_t* count : {&raft.max_inflight_appends, &raft.max_pending_reads, &limits.changes,
                        &limits.overdue_requests}) {
    draw(*count, 16);
  }
  limits.meter_step_bytes = DrawSize(random, 4 << 10);
}

std::string SimulatedDisk::Check(int64_t* keys) const {
  return test::DamageOf(testing_support::MemoryView(engine.Share(), /*now_ms=*/0), keys);
}

SimulatedReplica::SimulatedReplica(raft::NodeId id, SimulatedDisk* disk, CommandFinder find_command,
                                   Replica* front)
    : id_(id),
      disk_(disk),
      front_(front),
      state_machine_(&disk->engine, id, disk->Session(), find_command),
      find_command_(find_command) {}

// A crash may have come between the installation of a snapshot and its record in the log.
void SimulatedReplica::RecoverLog() {
  const raft::Position applied = state_machine_.applied();
  if (applied.index <= disk_->last_index() &&
      (applied.index == 0 || *disk_->TermAt(applied.index) == applied.term)) {
    return;
  }
  engine::LogWrite write;
  write.hard_state = disk_->hard_state;
  write.hard_state->term = std::max(write.hard_state->term, applied.term);
  write.hard_state->commit_index = std::max(write.hard_state->commit_index, applied.index);
  write.snapshot =
      raft::SnapshotMetadata{applied.index, applied.term, state_machine_.membership().membership};
  disk_->Append(write);
}

void SimulatedReplica::Start(RaftRoleOptions options) {
  state_machine_.feature<eviction::Eviction>().ShareWith(interest_);
  if (front_ != nullptr) {
    state_machine_.set_interest(&interest_);
    state_machine_.set_lanes([this](Lane /*lane*/) { return role_->replies().lanes().front(); });
  }
  state_machine_.AdoptMembership(disk_->membership);
  shown_ = state_machine_.applied().index;
  raft::Config& raft = options.driver.raft;
  raft.lacks_state = disk_->state_health == StateHealth::kMissing;
  if (!raft.lacks_state) RecoverLog();
  if (disk_->unreadable > disk_->start.index) {  // see OpenLog
    disk_->Cut(state_machine_.applied(), state_machine_.membership().membership);
    disk_->damaged_through = disk_->last_index();
  }
  raft.id = id_;
  raft.membership = disk_->membership;
  raft.hard_state = disk_->hard_state;
  raft.log_start = disk_->start;
  raft.last_index = disk_->last_index();
  raft.applied_index = raft.lacks_state ? disk_->start.index : shown_;
  options.driver.incarnation = disk_->Session();
  options.driver.seed = disk_->Session() << 20;  // no two runs share the ticket of a change
  options.find_command = find_command_;
  role_.emplace(options, static_cast<Clock*>(this), static_cast<Transport*>(this),
                static_cast<RaftHost*>(this), &intake_);
  role_->replies().SetLane(kClientLane, this);
  role_->Adopt(state_machine_.membership(), Cluster());
  reported_membership_ = state_machine_.membership().index;
  reported_epoch_ = state_machine_.topology().epoch;
  CHECK_OK(
      role_->Start(disk_, *disk_->engine.NewView(0), [this](const auto& name, const auto& value) {
        PutRecord(name, value);
        return Status::Ok();
      }));
  role_->Enter();
}

bool SimulatedReplica::HasWork() const {
  return !writes_.empty() || !to_apply_.empty() || !to_abandon_.empty() || !grants_.empty() ||
         !posted_.empty() || to_install_ || shown_ != state_machine_.applied().index;
}

void SimulatedReplica::OnTurn() {
  role_->ReadClock();
  for (const auto& work : std::exchange(posted_, {})) work();
  role_->Turn();
}

void SimulatedReplica::Send(raft::NodeId to, wire::Channel, std::string frame,
                            std::shared_ptr<const std::string> rest) {
  if (rest != nullptr) frame += *rest;
  if (peers_.contains(to)) SendFrame(to, std::move(frame));
}

bool SimulatedReplica::Receive(raft::NodeId from, std::string_view frame) {
  contact_ns_[from] = BootNs();
  size_t wanted = 0;
  return role_->OnFrame(from, *wire::TakeFrame(&frame, &wanted));
}

void SimulatedReplica::SendSnapshot(raft::NodeId peer) {
  Show();
  const raft::Position applied = state_machine_.applied();
  SendState(peer, {applied.index, applied.term, state_machine_.membership().membership});
}

void SimulatedReplica::ReceiveSnapshot(const raft::SnapshotMetadata& snapshot,
                                       testing_support::Tables tables) {
  if (driver().awaits_install()) return;
  received_ = std::move(tables);
  if (driver().OnSnapshotReceived(snapshot) && lacks_state()) OnStateFetched(snapshot, received_);
}

void SimulatedReplica::Abandon(uint64_t seq, Lane lane, BatchReply reply) {
  to_abandon_.emplace_back(seq, LaneReply{lane, std::move(reply)});
}

void SimulatedReplica::SubmitBatch(uint64_t ticket, BatchBuilder* batch, uint64_t absences) {
  if (!role_->replies().OpenWrite(kClientLane, ticket)) return;
  const uint32_t count = batch->count();
  role_->Submit(kClientLane, ticket, batch->Take(), count, absences);
}

void SimulatedReplica::AskToRead(uint64_t ticket) {
  if (!role_->replies().OpenRead(kClientLane, ticket)) return;
  if (const std::optional<raft::Index> index = role_->gate().ReadIndex()) {
    GrantRead(*index, kClientLane, ticket);
  } else {
    driver().RequestRead(kClientLane, ticket);
  }
}

void SimulatedReplica::SyncSome(Random& random) { Sync(random.Uniform(3)); }

void SimulatedReplica::Sync(size_t count) {
  for (; count > 0 && !writes_.empty(); --count) {
    disk_->Append(writes_.front().write);
    const uint64_t number = writes_.front().number;
    writes_.pop_front();
    // The log role reports one sync once.
    if (count == 1 || writes_.empty()) driver().OnPersisted(number);
  }
}

std::vector<raft::Entry> SimulatedReplica::LosePower(Random& random) {
  if (!writes_.empty() && random.OneIn(2)) {
    disk_->Append(writes_.front().write);
    writes_.pop_front();
  }
  std::vector<raft::Entry> lost;
  for (const PendingWrite& each : writes_)
    lost.insert(lost.end(), each.write.entries.begin(), each.write.entries.end());
  return lost;
}

void SimulatedReplica::InstallSnapshot() {
  Show();
  const raft::SnapshotMetadata snapshot = *std::exchange(to_install_, std::nullopt);
  disk_->engine.Replace(std::move(received_));
  state_machine_.Reload();
  shown_ = snapshot.index;
  OnStateReplaced();
  if (front_ != nullptr) {
    disk_->engine.txn().events().PublishUsers();
    front_->Tell(state_machine_.TakeReplacement());
  }
  ReportState();
  role_->OnInstalled(snapshot, state_machine_.own_seq(), *disk_->engine.NewView(0));
  ServeGranted();
}

bool SimulatedReplica::ApplySome(Random& random) {
  apply_cpu_ns_ += kApplyCpuNs;
  if (!PrepareToApply()) return false;
  ApplyEntries(random.Uniform(4));
  if (state_machine_.must_commit() || !grants_.empty() || random.OneIn(2)) Show();
  ServeGranted();
  return true;
}

bool SimulatedReplica::PrepareToApply() {
  for (; !to_abandon_.empty(); to_abandon_.pop_front()) {
    auto& [seq, answer] = to_abandon_.front();
    if (state_machine_.Abandon(seq)) role_->replies().Deliver(answer.lane, std::move(answer.reply));
  }
  if (to_install_ && to_apply_.empty()) {
    InstallSnapshot();
    return false;
  }
  return true;
}

void SimulatedReplica::ApplyEntries(size_t count) {
  std::vector<LaneReply> replies;
  for (; count > 0 && !to_apply_.empty(); --count) {
    BeforeApply(to_apply_.front());
    state_machine_.Apply(to_apply_.front(), &replies);
    to_apply_.pop_front();
    if (state_machine_.must_commit()) break;
  }
  // Replies leave before their effects are visible, as in the server, but after their events.
  if (front_ != nullptr) Show();
  std::shared_ptr<const engine::CommitEvents> early;
  do {
    Tell(early);
    for (LaneReply& reply : std::exchange(replies, {}))
      role_->replies().Deliver(reply.lane, std::move(reply.reply));
  } while ((early = state_machine_.PublishNext(&replies)) != nullptr);
  if (front_ != nullptr) state_machine_.OnRepliesDelivered();
}

void SimulatedReplica::Tell(const std::shared_ptr<const engine::CommitEvents>& events) {
  if (events == nullptr) return;
  OnEvents(*events);
  if (front_ != nullptr) front_->Tell(events);
}

void SimulatedReplica::Show() {
  if (shown_ == state_machine_.applied().index) return;
  state_machine_.Commit();
  engine::Events& gathered = disk_->engine.txn().events();
  if (front_ != nullptr && gathered.touches_users()) gathered.PublishUsers();
  const std::shared_ptr<const engine::CommitEvents> events = state_machine_.TakeEvents();
  shown_ = state_machine_.applied().index;
  Tell(events);
  OnShown();
  driver().OnApplied(state_machine_.applied(), state_machine_.own_seq());
  ReportState();
}

std::shared_ptr<const ClusterState> SimulatedReplica::Cluster() const {
  auto state = std::make_shared<ClusterState>();
  state->topology = state_machine_.topology();
  state->membership = state_machine_.membership().membership;
  return state;
}

void SimulatedReplica::ReportState() {
  const uint64_t epoch = state_machine_.topology().epoch;
  if (std::exchange(reported_epoch_, epoch) != epoch) role_->OnAppliedTopology(Cluster());
  const AppliedMembership& applied = state_machine_.membership();
  if (std::exchange(reported_membership_, applied.index) != applied.index) {
    Post([this, applied] { role_->OnAppliedMembership(applied); });
  }
}

void SimulatedReplica::ServeGranted() {
  for (const auto& [index, ticket] : std::exchange(grants_, {})) {
    if (index > readable()) {
      grants_.push_back({index, ticket});
    } else {
      role_->replies().Deliver(kClientLane, ReadPermission{ticket, true});
    }
  }
}

void SimulatedReplica::RunJobs(Random& random, int64_t ahead_ms) {
  for (const size_t job : std::exchange(ended_steps_, {})) scheduler_.OnStepEnded(job);
  if (leads() && random.OneIn(2)) Show();
  scheduler_.Run({.now_ns = BootNs(),
                  .expiry_clock_ms = driver().ExpiryClockMs() + ahead_ms,
                  .logged_ms = disk_->engine.NewView(0)->now_ms() + ahead_ms,
                  .applied = shown_,
                  .may_propose = leads()});
}

void SimulatedReplica::StartStep(size_t job, jobs::Step step) {
  if (step.local_work) {
    step.local_work();
    return ended_steps_.push_back(job);
  }
  const std::string planned = step.items.Take();
  std::string_view rest = planned;
  BatchBuilder batch;
  for (Item item; TakeItem(&rest, &item).ok();) {
    ReviewJobItem(&item);
    batch.Add(item.kind, 2, 0, item.args);
  }
  const ReplyAddress own =
      role_->replies().OwnWrite([this, job](const BatchReply&) { scheduler_.OnStepEnded(job); });
  const uint32_t count = batch.count();
  role_->Submit(own.lane, own.ticket, batch.Take(), count);
}

void SimulatedReplica::FlushState(raft::Index keep_after) {
  CHECK_OK(disk_->engine.Flush());
  const std::optional<std::string> record = disk_->engine.ReadFlushed(engine::kAppliedKey);
  if (record) driver().OnFlushed(StateMachine::DecodeApplied(*record), keep_after);
}

}  // namespace metastore::replica
