// SimulatedReplica: a real RaftRole, StateMachine and job scheduler without threads. It stands in
// for their log, apply role and transport. A simulator derives from it, and supplies the clock, the
// network and the clients.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "features/eviction/eviction.h"
#include "machine/state_machine.h"
#include "replica/jobs/all_jobs.h"
#include "replica/jobs/scheduler.h"
#include "replica/roles/raft_role.h"
#include "tests/support/memory_engine.h"

namespace metastore::replica {

// What survives a crash.
class SimulatedDisk : public raft::LogReader {
 public:
  raft::HardState hard_state;
  raft::Position start;
  raft::Membership membership;
  std::vector<raft::Entry> entries;  // from start.index + 1
  uint64_t runs = 0;
  uint64_t number = 0;  // drawn with the disk
  std::map<std::string, std::string> records;
  testing_support::MemoryEngine engine;
  // What the node knows. With kMissing, the engine must be empty.
  StateHealth state_health = StateHealth::kSound;
  raft::Index unreadable = 0;  // an entry that the flushed state covers
  // The end of the file that holds it, once a read has failed.
  mutable raft::Index damaged_through = 0;

  raft::Index DamagedThrough() const override {
    const raft::Index through = std::min(damaged_through, last_index());
    if (through <= start.index) return damaged_through = 0;
    return through;
  }
  uint64_t Session() const { return (number << 20) + runs; }
  raft::Index last_index() const { return start.index + entries.size(); }
  Result<raft::Term> TermAt(raft::Index index) const override {
    if (index == start.index) return start.term;
    if (index < start.index || index > last_index()) return Status::NotFound();
    return entries[index - start.index - 1].term;
  }
  Result<std::vector<raft::Entry>> Read(raft::Index from, raft::Index to,
                                        size_t max_bytes) const override {
    if (from <= start.index || from > last_index()) return Status::NotFound();
    if (from == unreadable) {
      if (DamagedThrough() == 0) damaged_through = last_index();
      return Status::Corruption("a sector is unreadable");
    }
    std::vector<raft::Entry> out;
    size_t bytes = 0;
    for (raft::Index i = from; i < to && i <= last_index() && i != unreadable; ++i) {
      const raft::Entry& entry = entries[i - start.index - 1];
      bytes += entry.Size();
      if (!out.empty() && bytes > max_bytes) break;
      out.push_back(entry);
    }
    return out;
  }
  void Append(const engine::LogWrite& write) {
    if (write.hard_state) hard_state = *write.hard_state;
    if (write.snapshot) {
      start = {write.snapshot->term, write.snapshot->index};
      membership = write.snapshot->membership;
      entries.clear();
    }
    for (const raft::Entry& entry : write.entries) {
      CHECK_GT(entry.index, start.index);
      CHECK_LE(entry.index, last_index() + 1);
      entries.resize(entry.index - start.index - 1);
      entries.push_back(entry);
    }
  }
  void Cut(raft::Position upto, const raft::Membership& m) {
    if (upto.index <= start.index) return;
    entries.erase(entries.begin(),
                  entries.begin() + static_cast<ptrdiff_t>(upto.index - start.index));
    start = upto;
    membership = m;
  }
  // The first problem that `metaStore check` finds in the state, or nothing.
  std::string Check(int64_t* keys) const;
};

// A size between 1 and `most`, with each order of magnitude equally likely.
uint64_t DrawSize(Random& random, uint64_t most);
// Leaves each internal limit and window at its default, or sets it to a value down to 1.
void DrawLimits(Random& random, DriverOptions* options);

class SimulatedReplica : protected RaftHost,
                         protected Transport,
                         protected Clock,
                         protected LaneSink {
 public:
  static constexpr Lane kClientLane = 0;

  // With `front`, a real I/O loop serves clients. It shares the Intake and the Interest of that
  // object, and gets the events of apply.
  SimulatedReplica(raft::NodeId id, SimulatedDisk* disk, CommandFinder find_command,
                   Replica* front = nullptr);

  const StateMachine& state_machine() const { return state_machine_; }

  Intake& intake() { return intake_; }
  RaftRole& role() { return *role_; }
  RaftDriver& driver() const { return role_->driver(); }
  bool leads() const { return driver().node().role() == raft::Role::kLeader; }
  // And visible.
  raft::Index applied() const { return shown_; }
  bool lacks_state() const { return driver().state_health() == StateHealth::kMissing; }
  bool HasWork() const;

  // False if the frame was refused.
  bool Receive(raft::NodeId from, std::string_view frame);
  void ReceiveSnapshot(const raft::SnapshotMetadata& snapshot, testing_support::Tables tables);
  void OnTurn() override;
  void SyncSome(Random& random);
  // False if it installed a snapshot instead.
  bool ApplySome(Random& random);
  // `ahead_ms` is added to the times that the jobs see.
  void RunJobs(Random& random, int64_t ahead_ms = 0);
  // Entries after `keep_after` stay in the log.
  void FlushState(raft::Index keep_after = UINT64_MAX);
  // Before a crash. A write in flight may have reached the disk, or not.
  // Returns the entries that are lost.
  std::vector<raft::Entry> LosePower(Random& random);

  // What ReadGate asks of the apply role.
  raft::Index shown() const { return shown_; }
  virtual raft::Index readable() const { return shown_; }
  void Show();

 protected:
  // Adds what the disk holds to the options.
  void Start(RaftRoleOptions options);
  // LaneSink::Deliver gets the answers to these two.
  void SubmitBatch(uint64_t ticket, BatchBuilder* batch, uint64_t absences = UINT64_MAX);
  void AskToRead(uint64_t ticket);

  virtual void SendFrame(raft::NodeId to, std::string frame) = 0;
  // The state is that of the disk's engine.
  virtual void SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) = 0;
  virtual void BeforeApply(const raft::Entry& /*entry*/) {}
  virtual void OnShown() {}
  virtual void OnEvents(const engine::CommitEvents& /*events*/) {}
  virtual void OnStateReplaced() {}
  // The node lacks its state, and is to be restarted on this one.
  virtual void OnStateFetched(const raft::SnapshotMetadata& /*snapshot*/,
                              const testing_support::Tables& /*tables*/) {}
  bool StateIsDamaged() const override { return disk_->state_health != StateHealth::kSound; }
  virtual void ReviewJobItem(Item* /*item*/) {}
  void Abandon(uint64_t seq, Lane lane, BatchReply reply) override;
  void Apply(std::vector<raft::Entry> entries) override {
    for (raft::Entry& entry : entries) to_apply_.push_back(std::move(entry));
  }
  void Install(const raft::SnapshotMetadata& snapshot) override { to_install_ = snapshot; }

  // The parts of SyncSome and ApplySome, for a simulator that gives them durations.
  size_t unsynced_writes() const { return writes_.size(); }
  void Sync(size_t count);
  // Answers abandoned batches. False if it has also installed a snapshot.
  bool PrepareToApply();
  void ApplyEntries(size_t count);
  void ServeGranted();

  std::deque<raft::Entry> to_apply_;
  int64_t apply_cpu_ns_ = 0;
  const raft::NodeId id_;
  SimulatedDisk* const disk_;
  Replica* const front_;
  engine::Interest own_interest_;
  engine::Interest& interest_ = front_ != nullptr ? front_->interest() : own_interest_;
  eviction::NodeState& eviction_ = interest_.Shared<eviction::NodeState>();
  // Searches never start over, so a floor that is too high leaves keys behind for the judge.
  jobs::Scheduler scheduler_{
      &disk_->engine,
      jobs::MakeAllJobs({.engine = &disk_->engine,
                         .interest = &interest_,
                         .follows_commits = false,
                         .seed = 1,
                         .keys_per_share = 2,
                         .rewind_interval_ns = INT64_MAX}),
      [this](size_t job, jobs::Step step) { StartStep(job, std::move(step)); }};
  StateMachine state_machine_;
  Intake own_intake_;
  Intake& intake_ = front_ != nullptr ? front_->intake() : own_intake_;
  std::optional<RaftRole> role_;

 private:
  struct PendingWrite {
    uint64_t number;
    engine::LogWrite write;
  };

  void Run(TransportHandler*) override {}
  void Wake() override {}
  void Stop() override {}
  void SetPeers(const std::map<raft::NodeId, PeerAddress>& peers) override { peers_ = peers; }
  Status Listen() override { return Status::Ok(); }
  void AnswerJoin(uint64_t, std::string) override {}
  void Send(raft::NodeId to, wire::Channel channel, std::string frame,
            std::shared_ptr<const std::string> rest) override;
  void Flush() override {}
  void AcceptForwards(bool) override {}
  int64_t LastContactNs(raft::NodeId peer) const override {
    return contact_ns_.contains(peer) ? contact_ns_.at(peer) : 0;
  }

  void Enter() override {}
  void Leave() override {}
  void Post(std::function<void()> work) override { posted_.push_back(std::move(work)); }
  std::optional<std::string> GetRecord(const std::string& name) const override {
    if (!disk_->records.contains(name)) return std::nullopt;
    return disk_->records[name];
  }
  void PutRecord(std::string name, std::string value) override { disk_->records[name] = value; }
  bool LogWaitsForRoom() const override { return false; }
  bool OwnDiskNearlyFull() const override { return false; }
  int64_t ApplyCpuNs() override { return apply_cpu_ns_; }
  void OnLeadership(bool) override {}
  void BeforePublish(PublishedInfo&) override {}
  void Write(uint64_t persist_number, engine::LogWrite write) override {
    writes_.push_back({persist_number, std::move(write)});
  }
  void GrantRead(raft::Index index, Lane, uint64_t ticket) override {
    grants_.push_back({index, ticket});
  }
  void PublishEarly(std::vector<raft::Entry> entries) override {
    state_machine_.AddHeldMessages(std::move(entries));
  }
  void SendSnapshot(raft::NodeId peer) override;
  void Compact(raft::Position upto, const raft::Membership& membership) override {
    disk_->Cut(upto, membership);
    driver().OnCompacted(upto.index);
  }

  void Tell(const std::shared_ptr<const engine::CommitEvents>& events);
  void RecoverLog();
  void InstallSnapshot();
  std::shared_ptr<const ClusterState> Cluster() const;
  void ReportState();
  void StartStep(size_t job, jobs::Step step);

  const CommandFinder find_command_;
  std::vector<size_t> ended_steps_;  // of local jobs
  raft::Index shown_ = 0;
  std::deque<PendingWrite> writes_;
  std::deque<std::pair<uint64_t, LaneReply>> to_abandon_;
  std::optional<raft::SnapshotMetadata> to_install_;
  testing_support::Tables received_;
  std::vector<std::pair<raft::Index, uint64_t>> grants_;
  std::map<raft::NodeId, PeerAddress> peers_;
  std::map<raft::NodeId, int64_t> contact_ns_;
  std::vector<std::function<void()>> posted_;
  raft::Index reported_membership_ = 0;
  uint64_t reported_epoch_ = 0;
};

}  // namespace metastore::replica
