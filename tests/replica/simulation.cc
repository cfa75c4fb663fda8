#include "tests/replica/simulation.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/coding.h"
#include "base/log.h"
#include "base/parse.h"
#include "commands/core/command_spec.h"
#include "engine/core/released_versions.h"
#include "features/key_index/key_index.h"
#include "features/search/search.h"
#include "machine/item_check.h"
#include "machine/settings_item.h"
#include "raft/membership.h"
#include "tests/replica/import_load.h"
#include "tests/replica/message_judge.h"
#include "tests/replica/witness.h"
#include "tests/support/backlog.h"
#include "tests/support/change_audit.h"
#include "tests/support/collection_load.h"
#include "tests/support/module_load.h"
#include "tests/support/presence_load.h"
#include "tests/support/reply_parser.h"
#include "tests/support/simulated_replica.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"
#include "types/core/name_index.h"
#include "types/legacy/conversion.h"

namespace metastore::replica {
namespace {

using Disk = SimulatedDisk;

constexpr uint64_t kChangeStreamBytes = 8 << 10;

constexpr int64_t kTickNs = 10'000'000;
constexpr int kKeys = 3;
constexpr std::string_view kChannel = "numbered";
constexpr int64_t kYearMs = int64_t{365} * 86'400'000;
constexpr int kClientsPerNode = 3;
// Collections need more commands between two faults to become large.
constexpr int kCollectionClientsPerNode = 8;
constexpr uint64_t kCollectionCalm = 3;

uint64_t CommandMemoryBytes(raft::NodeId id) { return (256 + id) << 20; }

class Simulation;

struct Op {
  int key = 0;
  std::string token;            // empty: a read
  size_t must_hold = 0;         // bytes acknowledged or read when it was asked
  int64_t seen_expired_ms = 0;  // the latest deadline that a read had found expired by then
  // Where set, nothing of the above counts.
  std::shared_ptr<const CollectionLoad::Operation> on_collections = nullptr;
  bool publishes = false;  // its token
};

// One running node with its clients; gone at a crash.
class SimulatedNode : public SimulatedReplica {
 public:
  SimulatedNode(Simulation* simulation, raft::NodeId id, Disk* disk);

  void OnFrame(raft::NodeId from, std::string_view bytes);
  void AskChange(MembershipChange change);

  void OnReply(const BatchReply& reply);
  void Work(Random& random);
  void StartOps(Random& random);
  // Something is due, or left of what was deleted.
  bool NeedsExpiry() const;
  bool Idle() const { return appends_.empty() && reads_.empty() && changes_ == 0; }

 private:
  friend class Simulation;

  int64_t WallMs() const override;
  int64_t BootNs() const override;
  bool HasCapacity(raft::NodeId, wire::Channel, size_t) const override;
  void Abandon(uint64_t seq, Lane lane, BatchReply reply) override;
  bool HasListeners() const override { return listens_; }
  void Deliver(BatchReply reply) override { OnReply(reply); }
  void Deliver(ReadPermission permission) override;

  void SendFrame(raft::NodeId to, std::string frame) override;
  void SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) override;
  void BeforeApply(const raft::Entry& entry) override;
  void OnShown() override;
  void OnEvents(const engine::CommitEvents& events) override;
  void OnStateReplaced() override;
  void OnStateFetched(const raft::SnapshotMetadata& snapshot,
                      const testing_support::Tables& tables) override {
    fetched_.emplace(snapshot, tables);
  }
  bool StateIsDamaged() const override;
  void ReviewJobItem(Item* item) override;

  void Submit(uint64_t ticket, Op op, BatchBuilder& batch);
  void ServeRead(uint64_t ticket);
  void RequestRead(uint64_t ticket, Op op);
  void StartOpOnCollections(Random& random);
  void ChangeSettings(Random& random);
  void StartMessage(Random& random);

  Simulation* const simulation_;
  const bool listens_;
  MessageJudge::Subscriber subscriber_;
  std::map<uint64_t, Op> appends_;  // by ticket
  std::map<uint64_t, Op> reads_;
  int changes_ = 0;  // unanswered
  uint64_t next_ticket_ = 1;
  mutable uint64_t forward_attempts_ = 0;
  std::optional<int64_t> stale_clock_ns_;  // of late_clock
  bool removed_ = false;
  std::optional<std::pair<raft::SnapshotMetadata, testing_support::Tables>> fetched_;
  bool has_led_without_state_ = false;
};

class Simulation {
 public:
  explicit Simulation(const SimulationOptions& options) : options_(options), random_(options.seed) {
    for (int i = 0; i < options.nodes; ++i) {
      disks_.push_back(NewDisk());
      for (int v = 1; v <= Founders() && i < Founders(); ++v) {
        raft::Membership& membership = disks_.back()->membership;
        membership.voters.push_back(static_cast<raft::NodeId>(v));
        membership.peers.push_back({static_cast<raft::NodeId>(v), Url(v), false, {}});
        disks_.back()->records.erase(kJoinedRecord);
      }
    }
    runs_.resize(static_cast<size_t>(options.nodes));
    paused_until_ns_.resize(static_cast<size_t>(options.nodes));
    acknowledged_.resize(kKeys);
    if (options.witness) witness_.emplace(disks_.front()->membership, options.seed);
    for (int i = 0; i < Founders(); ++i) StartNode(i);
  }

  SimulationResult Go() {
    for (int step = 0; step < options_.steps && result_.ok; ++step) Step(true);
    // Heal: everything up, nothing lost, until all that was asked is answered.
    cut_.clear();
    for (int i = 0; i < options_.nodes; ++i) {
      // A node that was added has somebody who starts it in the end.
      if (!runs_[static_cast<size_t>(i)]) StartNode(i);
    }
    healing_ = true;
    Settle();
    // Everything has its deadline now, so that it can pass.
    all_due_ = options_.collections;
    if (all_due_) Settle();
    if (result_.ok && !Quiet()) Fail("no progress after all faults were healed");
    if (result_.ok) Judge();
    return result_;
  }

  void Fail(const std::string& why) {
    if (!result_.ok) return;
    result_.ok = false;
    result_.failure = why;
  }
  int64_t now_ns() const { return now_ns_; }
  const SimulationOptions& options() const { return options_; }
  // Long time-outs leave time to do wrong in.
  int election_ticks() const { return options_.seed % 2 == 0 ? 10 : 40; }

  static std::string Url(raft::NodeId id) { return "http://node:" + std::to_string(id); }

  void SendFrame(raft::NodeId from, raft::NodeId to, std::string frame) {
    Mix(frame.size() * 31 + to);
    std::string_view bytes = frame;
    size_t wanted = 0;
    const wire::Frame taken = *wire::TakeFrame(&bytes, &wanted);
    const wire::FrameType type = taken.type;
    if (options_.repair_fault == RepairFault::kNeverCampaigns && type == wire::FrameType::kRaft &&
        disks_[from - 1]->state_health == StateHealth::kMissing &&
        wire::DecodeRaft(taken.body)->type == raft::MessageType::kPreVote) {
      return;
    }
    if (options_.claim_to_hold && type == wire::FrameType::kRaft) ClaimToHold(taken.body);
    // A link never repeats a frame. Raft and forwarding cope with it, but changes need not.
    const bool repeats = type == wire::FrameType::kRaft || type == wire::FrameType::kForward;
    Deliver(
        from, to,
        [from, frame = std::move(frame)](SimulatedNode& run) { run.OnFrame(from, frame); },
        repeats);
  }
  void ClaimToHold(std::string_view raft_frame) {
    const raft::Message append = *wire::DecodeRaft(raft_frame);
    if (append.entries.empty()) return;
    std::string body;
    PutBig64(&body, append.term);
    PutBig64(&body, append.entries.back().index);
    Put({append.from, append.from, 0, 0, 0, [to = append.to, body](SimulatedNode& run) {
           run.OnFrame(to, wire::MakeFrame(wire::FrameType::kHeld, body));
         }});
  }
  void SendSnapshot(raft::NodeId from, raft::NodeId to, const raft::SnapshotMetadata& snapshot,
                    testing_support::Tables tables) {
    if (options_.forget_sessions) {
      testing_support::Table& system = tables[engine::Family::kSystem];
      std::erase_if(system,
                    [](const auto& row) { return row.first.starts_with(engine::kSessionPrefix); });
    }
    testing_support::Table& data = tables[engine::Family::kData];
    if (options_.lose_rows && !data.empty()) data.erase(std::prev(data.end()));
    ++result_.snapshots;
    bool lost = !healing_ && random_.OneIn(4);
    if (damaged_.contains(from) && options_.repair_fault == RepairFault::kSendsUnverifiedState) {
      data["damage"] = "";
    } else if (damaged_.contains(from)) {
      disks_[from - 1]->state_health = StateHealth::kDamaged;
      lost = true;
    }
    Put({from, from, 0, 0, 0, [to, lost, snapshot](SimulatedNode& run) {
           run.driver().OnSnapshotSent(to, !lost, snapshot.index);
         }});
    if (lost) return;
    Put({from, to, 0, 0, 0,
         [snapshot, shared = std::make_shared<const testing_support::Tables>(std::move(tables))](
             SimulatedNode& run) { run.ReceiveSnapshot(snapshot, *shared); }});
  }

  void OnStateReplaced(raft::NodeId id) {
    damaged_.erase(id);
    disks_[id - 1]->state_health = StateHealth::kSound;
    CheckRecords(id);
  }

  void OnChanged(const ChangeResult& result) {
    if (result.status.ok()) ++result_.changes;
  }

  // --- the judge's books ---------------------------------------------------------------------
  std::string NewToken() { return "<" + std::to_string(next_token_++) + ">"; }
  size_t Floor(int key) const { return acknowledged_[static_cast<size_t>(key)]; }
  MessageJudge& messages() { return messages_; }
  // The subscribers of those nodes that are running.
  std::set<MessageJudge::Subscriber> SubscribersOf(const std::vector<raft::NodeId>& ids) const {
    std::set<MessageJudge::Subscriber> subscribers;
    for (const raft::NodeId id : ids) {
      if (runs_[id - 1]) subscribers.insert(runs_[id - 1]->subscriber_);
    }
    return subscribers;
  }
  void OnHeard(const SimulatedNode& run, const std::string& text, bool is_early) {
    result_.early_messages += is_early ? 1 : 0;
    const MessageJudge::Message& message = messages_[text];
    if (ValueIn(run.disk_->engine.txn(), message.key).size() < message.must_hold)
      Fail("message " + text + " overtook an acknowledged write");
    messages_.OnHeard(run.subscriber_, text);
  }
  void OnAppended(const Op& op, size_t length) {
    ++result_.acknowledged;
    if (op.publishes) {
      messages_[op.token].is_acknowledged = true;
      return;
    }
    placed_.push_back({op.key, op.token, length});
    if (length <= op.must_hold) Fail("append " + op.token + " went before what it must follow");
    Raise(op.key, length);
  }
  void OnUnknown(const Op& op) {
    ++result_.unknown;
    if (op.on_collections) {
      op.on_collections->done(BatchOutcome::kUnknown, {});
      return;
    }
    unknown_.insert(op.token);
  }
  void OnRefused(const Op& op) {
    ++result_.refused;
    if (op.on_collections) {
      op.on_collections->done(BatchOutcome::kNotApplied, {});
      return;
    }
    if (op.publishes) messages_[op.token].is_refused = true;
    refused_.insert(op.token);
  }
  void OnCollections(const Op& op, const CollectionLoad::Replies& replies) {
    ++(op.on_collections->reads ? result_.reads : result_.acknowledged);
    op.on_collections->done(BatchOutcome::kApplied, replies);
    if (!load_.failure().empty()) Fail(load_.failure());
    if (!module_load_.failure().empty()) Fail(module_load_.failure());
    result_.index_matches = module_load_.matches();
  }
  void OnImported(int64_t count) {
    if (count < 0) Fail("an imported command was lost or repeated");
    result_.imported = std::max(result_.imported, count);
  }
  void OnConvert() { ++result_.conversions; }
  void OnReclaim() { ++result_.reclaims; }
  void OnIndexBuild() { ++result_.index_builds; }
  CollectionLoad& load() { return load_; }
  ModuleLoad& module_load() { return module_load_; }
  bool healing() const { return healing_; }
  bool all_due() const { return all_due_; }
  // Whether the records of a node fit together, at whatever index it is.
  void CheckRecords(raft::NodeId id) {
    if (!options_.collections) return;
    const std::string problem = disks_[id - 1]->Check(&result_.keys);
    if (!problem.empty()) Fail("node " + std::to_string(id) + ": " + problem);
  }
  void OnRead(const Op& op, const std::string& value) {
    ++result_.reads;
    if (value.size() < op.must_hold) {
      Fail("stale read: " + std::to_string(value.size()) + " bytes, " +
           std::to_string(op.must_hold) + " were acknowledged before it");
    }
    Raise(op.key, value.size());
    seen_.push_back({op.key, value});
  }
  int64_t seen_expired_ms() const { return seen_expired_ms_; }
  bool has_acknowledged() const { return result_.acknowledged > 0; }
  int64_t TrueWallMs() const { return 50 * kYearMs + now_ns_ / 1'000'000; }
  // Stands for a key with every possible deadline.
  void JudgeExpiry(const Op& op, const engine::View& view) {
    int64_t expired_ms = 0;
    for (int64_t step = int64_t{1} << 50; step > 0; step /= 2) {
      if (view.Expired(expired_ms + step)) expired_ms += step;
    }
    if (options_.expire_by_own_clock) expired_ms = view.now_ms();
    if (expired_ms < op.seen_expired_ms) Fail("an expired key came back");
    if (options_.one_bad_clock && expired_ms > TrueWallMs() + kMaxExpiryPauseMs) {
      Fail("one clock expired keys early");
    }
    seen_expired_ms_ = std::max(seen_expired_ms_, expired_ms);
  }
  void OnApply(const raft::Entry& entry) {
    if (witness_) witness_->Apply(entry);
  }
  // What replicas computed from the same log must never differ, not even in between.
  void OnDigest(raft::Index index, uint64_t digest) {
    uint64_t seen = digests_.emplace(index, digest).first->second;
    if (seen != digest) Fail("replicas differ at index " + std::to_string(index));
  }
  void Mix(uint64_t v) {
    result_.fingerprint = (result_.fingerprint ^ v) * 0x9e3779b97f4a7c15;
    result_.fingerprint ^= result_.fingerprint >> 29;
  }

 private:
  struct Packet {
    raft::NodeId from, to;
    uint64_t from_disk, to_disk;
    int64_t due_ns;
    std::function<void(SimulatedNode&)> act;
  };
  struct Placed {
    int key;
    std::string token;
    size_t length;
  };

  void Settle() {
    for (int step = 0; step < 200000 && result_.ok && !Quiet(); ++step) {
      Step(false);
      for (int i = 0; i < options_.nodes && step % 1000 == 0; ++i) {
        if (!runs_[static_cast<size_t>(i)]) StartNode(i);
      }
    }
  }

  void CountExpired(const SimulatedNode& run) {
    result_.expired_keys += run.state_machine_.expired_keys();
    result_.evicted_keys += run.eviction_.evicted_keys;
    result_.expired_fields += run.state_machine_.expired_fields();
  }

  // After a pause a node first reads what lies in its sockets.
  void WakeUp(size_t i) {
    std::vector<Packet> came;
    std::erase_if(network_, [&](Packet& packet) {
      if (packet.to != i + 1 || packet.due_ns > now_ns_) return false;
      came.push_back(std::move(packet));
      return true;
    });
    if (options_.late_clock) runs_[i]->stale_clock_ns_ = runs_[i]->role().now_ns();
    for (Packet& packet : came) Arrive(packet);
    runs_[i]->stale_clock_ns_.reset();
    runs_[i]->OnTurn();
  }

  bool Paused(size_t i) const { return !healing_ && now_ns_ < paused_until_ns_[i]; }

  void Raise(int key, size_t length) {
    size_t& floor = acknowledged_[static_cast<size_t>(key)];
    floor = std::max(floor, length);
  }

  void Deliver(raft::NodeId from, raft::NodeId to, std::function<void(SimulatedNode&)> act,
               bool repeats = true) {
    if (cut_.contains({from, to})) return;
    if (!healing_) {
      if (random_.OneIn(20)) return;
      if (random_.OneIn(20) && repeats) Put({from, to, 0, 0, Delay(), act});
    }
    Put({from, to, 0, 0, Delay(), std::move(act)});
  }
  // Nodes dial each other again and again, and hear then what became of them.
  void Dial(raft::NodeId from) {
    auto to = 1 + random_.Uniform(static_cast<uint64_t>(options_.nodes));
    if (to != from && runs_[from - 1])
      Deliver(
          from, to, [](SimulatedNode&) {}, /*repeats=*/false);
  }
  void Put(Packet packet) {
    packet.from_disk = disks_[packet.from - 1]->number;
    packet.to_disk = disks_[packet.to - 1]->number;
    network_.push_back(std::move(packet));
  }
  // What the transport does: peers say first what they know of each other, and a stranger is told.
  void Arrive(const Packet& packet) {
    SimulatedNode* run = runs_[packet.to - 1].get();
    if (run == nullptr || cut_.contains({packet.from, packet.to})) return;
    // Connections go with the disks between which they were.
    if (packet.from_disk != disks_[packet.from - 1]->number) return;
    if (packet.to_disk != disks_[packet.to - 1]->number) return;
    if (packet.from != packet.to && !Greet(packet.from, *run)) return;
    packet.act(*run);
  }
  // False: `run` refuses the connection. The sender may have crashed since it sent the packet.
  bool Greet(raft::NodeId from, SimulatedNode& run) {
    SimulatedNode* sender = runs_[from - 1].get();
    const Greeting hello = sender != nullptr ? GreetingOf(*sender, run.id_) : Greeting();
    if (const auto since = run.role().NotAMember(from, hello.membership_index)) {
      if (sender != nullptr) sender->role().OnNotAMember(run.id_, *since);
      return false;
    }
    if (sender == nullptr) return true;
    run.role().OnContact(from, {true, true, hello.has_history});
    run.role().OnGreeting(from, hello);
    return true;
  }
  // Every other run with collections is upgraded on the way, so that they are converted under
  // faults. The real transport would refuse these greetings, which stand in for an old log.
  Greeting GreetingOf(SimulatedNode& run, raft::NodeId to) const {
    Greeting greeting = run.role().GreetingTo(to);
    if (options_.collections && options_.seed % 2 == 1 && now_ns_ < 8'000'000'000) {
      // State machine 11 stores renewed strings in rows.
      const bool from_11 = options_.modules && options_.seed % 4 == 3;
      greeting.machine_version = from_11 ? engine::kSmallWrites : engine::kMovesScores;
    }
    return greeting;
  }
  // The links of a node come up, after its start or a partition.
  void Connect(raft::NodeId id) {
    const auto link_up = [this](raft::NodeId from, raft::NodeId to) {
      Deliver(from, to, [from](SimulatedNode& run) {
        run.role().OnLinkUp(from, wire::Channel::kRaft);
        run.role().OnLinkUp(from, wire::Channel::kForward);
      });
    };
    for (raft::NodeId peer = 1; peer <= runs_.size(); ++peer) {
      if (peer == id || !runs_[peer - 1]) continue;
      link_up(id, peer);
      link_up(peer, id);
    }
  }
  // A node that has learned that it was removed ends, and somebody deletes its directory.
  void Remove(int i) {
    std::unique_ptr<SimulatedNode>& run = runs_[static_cast<size_t>(i)];
    if (run) {
      for (const auto& [ticket, op] : run->appends_) OnUnknown(op);
      CountExpired(*run);
      run.reset();
    }
    disks_[static_cast<size_t>(i)] = NewDisk();
    ++result_.removed;
  }
  std::unique_ptr<Disk> NewDisk() {
    auto disk = std::make_unique<Disk>();
    disk->records[kJoinedRecord] = "";
    // In no order: the next one's may be smaller.
    do {
      disk->number = 1 + random_.Uniform(1 << 20);
    } while (!disk_numbers_.insert(disk->number).second);
    return disk;
  }
  int Founders() const { return options_.founders == 0 ? options_.nodes : options_.founders; }

  // Some operator, at whatever node, wants something that need not make sense.
  void AskForSomeChange(SimulatedNode* run) {
    MembershipChange change;
    auto some = [this] {
      return static_cast<raft::NodeId>(1 + random_.Uniform(static_cast<uint64_t>(options_.nodes)));
    };
    const raft::NodeId id = some();
    uint64_t kind = random_.Uniform(10);
    const bool replaces = kind == 9;
    if (kind < 4 || replaces) {
      change.add.push_back({id, Url(id), random_.OneIn(4)});
      if (!runs_[id - 1] && random_.OneIn(2)) StartNode(static_cast<int>(id - 1));
    }
    if (kind >= 4 && kind < 7) change.remove.push_back(id);
    if (kind == 7) change.promote.push_back(id);
    if (kind == 8) change.transfer = id;
    if (replaces) {
      const raft::NodeId other = some();
      if (other != id) change.remove.push_back(other);
    }
    run->AskChange(std::move(change));
  }
  int64_t Delay() {
    int64_t most = random_.OneIn(30) ? 60 : 2;
    return now_ns_ + static_cast<int64_t>(random_.Uniform(static_cast<uint64_t>(most))) * kTickNs;
  }

  void StartNode(int i) {
    Disk& disk = *disks_[static_cast<size_t>(i)];
    ++disk.runs;
    if (disk.state_health != StateHealth::kSound) {
      disk.state_health = StateHealth::kMissing;
      disk.engine.Replace({});
    }
    CheckRecords(static_cast<raft::NodeId>(i + 1));
    runs_[static_cast<size_t>(i)] =
        std::make_unique<SimulatedNode>(this, static_cast<raft::NodeId>(i + 1), &disk);
    runs_[static_cast<size_t>(i)]->OnTurn();
    Connect(static_cast<raft::NodeId>(i + 1));
  }

  void Crash(int i) {
    std::unique_ptr<SimulatedNode>& run = runs_[static_cast<size_t>(i)];
    for (const raft::Entry& lost : run->LosePower(random_)) messages_.OnLost(lost.Data());
    for (const auto& [ticket, op] : run->appends_) OnUnknown(op);
    CountExpired(*run);
    run.reset();
    disks_[static_cast<size_t>(i)]->engine.Crash();
    ++result_.crashes;
    Disconnect(static_cast<raft::NodeId>(i + 1));
  }

  // The entries up to this index are committed, and on the disk of a node with a sound state. The
  // damaged nodes send no snapshots, so that state is usable only if their logs continue it.
  raft::Index SoundThrough() const {
    raft::Index index = 0;
    for (raft::NodeId id = 1; id <= disks_.size(); ++id) {
      if (!damaged_.contains(id)) index = std::max(index, disks_[id - 1]->hard_state.commit_index);
    }
    return index;
  }

  // The node does not notice it yet.
  void Damage(raft::NodeId id) {
    if (!damaged_.insert(id).second) return;
    const auto is_continued = [this, through = SoundThrough()](raft::NodeId damaged) {
      const Disk& disk = *disks_[damaged - 1];
      // The log may be about to restart at an installed snapshot.
      const std::optional<std::string> flushed = disk.engine.ReadFlushed(engine::kAppliedKey);
      const raft::Index applied = flushed ? StateMachine::DecodeApplied(*flushed).index : 0;
      return through > 0 && through >= std::max(disk.start.index, applied);
    };
    if (!std::ranges::all_of(damaged_, is_continued)) {
      damaged_.erase(id);
    } else if (2 * damaged_.size() > disks_.size()) {
      ++result_.damaged_majorities;
    }
  }

  void DamageLog(Disk* disk, bool faults) {
    if (disk->DamagedThrough() != 0) ++result_.turns_with_damaged_log;
    if (!faults || !random_.OneIn(100)) return;
    const std::optional<std::string> flushed = disk->engine.ReadFlushed(engine::kAppliedKey);
    if (!flushed) return;
    const raft::Index index = StateMachine::DecodeApplied(*flushed).index;
    if (index <= disk->hard_state.commit_index) disk->unreadable = index;
  }

  // What cli/repair does for a running node.
  void DriveRepair(int i) {
    SimulatedNode& run = *runs_[static_cast<size_t>(i)];
    if (run.fetched_) return FinishRepair(i);
    if (run.lacks_state()) {
      if (run.leads() && !std::exchange(run.has_led_without_state_, true)) {
        ++result_.stateless_leaders;
      }
      return;
    }
    if (!damaged_.contains(run.id_) || !random_.OneIn(40)) return;
    // A scrub finds the damage, or a read that cannot continue.
    run.disk_->state_health = StateHealth::kDamaged;
    const bool is_read = !healing_ && random_.OneIn(3);
    const ReplicaInfo info = run.role().Info();
    const auto is_donor = [&info](const PeerInfo& peer) {
      return peer.id == info.leader && peer.state_health == StateHealth::kSound;
    };
    if (!is_read && std::ranges::none_of(info.peers, is_donor)) return;
    Crash(i);
    StartNode(i);
  }

  void FinishRepair(int i) {
    auto fetched = std::move(*runs_[static_cast<size_t>(i)]->fetched_);
    Crash(i);
    Disk& disk = *disks_[static_cast<size_t>(i)];
    disk.engine.Replace(std::move(fetched.second));
    if (options_.repair_fault == RepairFault::kDiscardsLog) {
      engine::LogWrite write;
      write.snapshot = fetched.first;
      write.hard_state = disk.hard_state;
      write.hard_state->term = std::max(disk.hard_state.term, fetched.first.term);
      write.hard_state->commit_index = fetched.first.index;
      disk.Append(write);
    }
    OnStateReplaced(static_cast<raft::NodeId>(i + 1));
    ++result_.repairs;
    StartNode(i);
  }

  // The others see their connections to `id` close, whether or not it is running.
  void Disconnect(raft::NodeId id) {
    for (size_t i = 0; i < runs_.size(); ++i) {
      if (runs_[i] && i + 1 != id && !Paused(i)) runs_[i]->role().OnDisconnected(id);
    }
  }

  void Step(bool faults) {
    if (random_.OneIn(3)) now_ns_ += kTickNs;
    for (size_t paused = 0; paused < runs_.size(); ++paused) {
      if (paused_until_ns_[paused] == 0 || Paused(paused)) continue;
      paused_until_ns_[paused] = 0;
      if (runs_[paused]) WakeUp(paused);
    }
    // The heartbeats and probes of five nodes alone fill the lower capacity.
    const int capacity = healing_ ? 16 : 4;
    for (int deliveries = 0; deliveries < capacity && !network_.empty(); ++deliveries) {
      size_t at = random_.Uniform(network_.size());
      if (network_[at].due_ns > now_ns_ || Paused(network_[at].to - 1)) continue;
      Packet packet = std::move(network_[at]);
      network_.erase(network_.begin() + static_cast<ptrdiff_t>(at));
      Arrive(packet);
    }
    int i = static_cast<int>(random_.Uniform(static_cast<uint64_t>(options_.nodes)));
    if (options_.changes && random_.OneIn(10)) Dial(static_cast<raft::NodeId>(i + 1));
    SimulatedNode* run = runs_[static_cast<size_t>(i)].get();
    if (run != nullptr && !Paused(static_cast<size_t>(i))) {
      run->Work(random_);
      if (faults && random_.OneIn(options_.collections ? 1 : 4)) run->StartOps(random_);
      if (faults && options_.changes && random_.OneIn(80)) AskForSomeChange(run);
      if (options_.compaction && random_.OneIn(60)) {
        run->FlushState(damaged_.contains(run->id_) ? SoundThrough() : UINT64_MAX);
      }
      if (options_.log_damage) DamageLog(run->disk_, faults);
      run->OnTurn();
      if (run->removed_) {
        Remove(i);
      } else if (options_.damage) {
        DriveRepair(i);
      }
    }
    if (!faults) return;
    const uint64_t calm = options_.collections ? kCollectionCalm : 1;
    if (options_.damage && random_.OneIn(400)) Damage(static_cast<raft::NodeId>(i + 1));
    if (options_.lease_races) return RaceForTheLease();
    if (options_.rejected_leaders) return RejectTheLeader();
    if (options_.pauses && random_.OneIn(400 * calm)) {
      // All but one, then that one is cut off: what a single node did wrong after a pause would
      // need another to agree, and the leader must not hear of it.
      int64_t ticks =
          election_ticks() / 2 + static_cast<int64_t>(random_.Uniform(2 * election_ticks()));
      alone_ = random_.Uniform(runs_.size());
      for (size_t leader = 0; leader < runs_.size(); ++leader) {
        if (runs_[leader] && runs_[leader]->role().gate().ReadIndex()) alone_ = leader;
      }
      for (int64_t& paused : paused_until_ns_) paused = now_ns_ + ticks * kTickNs;
      paused_until_ns_[alone_] = 0;
      isolate_at_ns_ = random_.OneIn(2) ? now_ns_ + ticks * kTickNs : 0;
    }
    if (isolate_at_ns_ != 0 && now_ns_ >= isolate_at_ns_) {
      // First it still hears the others.
      bool hears = !cut_.contains({alone_ + 1, (alone_ + 1) % runs_.size() + 1});
      Isolate(alone_ + 1, !hears);
      isolate_at_ns_ = hears ? now_ns_ + 3 * kTickNs : 0;
    }
    if (options_.crashes && random_.OneIn(250 * calm)) {
      if (runs_[static_cast<size_t>(i)]) {
        Crash(i);
      } else if (disks_[static_cast<size_t>(i)]->runs > 0 || random_.OneIn(2)) {
        StartNode(i);
      }
    }
    if (options_.partitions && random_.OneIn(200 * calm)) {
      if (random_.OneIn(2)) {
        cut_.clear();
        for (std::unique_ptr<SimulatedNode>& run : runs_) {
          if (run) Connect(run->id_);
        }
      } else {
        auto from = 1 + random_.Uniform(static_cast<uint64_t>(options_.nodes));
        Isolate(from, random_.OneIn(2));
        if (options_.seed % 3 == 0) Disconnect(from);
      }
    }
    if (random_.OneIn(400 * calm) && runs_[static_cast<size_t>(i)] &&
        !Paused(static_cast<size_t>(i))) {
      runs_[static_cast<size_t>(i)]->role().failover().Start(
          1 + random_.Uniform(static_cast<uint64_t>(options_.nodes)), /*timeout_ms=*/500, now_ns_);
    }
  }

  // Again and again the followers pause until their election timeouts are due, and the leader is
  // cut off as soon as it has heard that they are back.
  void RaceForTheLease() {
    const int64_t election_ns = election_ticks() * kTickNs;
    if (isolate_at_ns_ != 0) {
      if (now_ns_ < isolate_at_ns_) return;
      Isolate(alone_ + 1, now_ns_ >= isolate_at_ns_ + 3 * kTickNs);
      if (now_ns_ < isolate_at_ns_ + election_ns) return;
      isolate_at_ns_ = 0;
      cut_.clear();
    }
    for (size_t i = 0; i < runs_.size() && isolate_at_ns_ == 0; ++i) {
      if (!runs_[i]->role().gate().ReadIndex() || !random_.OneIn(30)) continue;
      alone_ = i;
      const auto percent = static_cast<int64_t>(80 + random_.Uniform(60));
      isolate_at_ns_ = now_ns_ + election_ns * percent / 100;
      std::ranges::fill(paused_until_ns_, isolate_at_ns_);
      paused_until_ns_[i] = 0;
    }
  }

  // As by a firewall that rejects: the followers see what they would see if the leader had died.
  void RejectTheLeader() {
    if (now_ns_ < isolate_at_ns_ + 2 * election_ticks() * kTickNs) return;
    cut_.clear();
    for (size_t i = 0; i < runs_.size(); ++i) {
      if (!runs_[i]->role().gate().ReadIndex() || !random_.OneIn(100)) continue;
      isolate_at_ns_ = now_ns_;
      Isolate(i + 1, true);
      return Disconnect(i + 1);
    }
  }

  void Isolate(raft::NodeId from, bool both) {
    for (raft::NodeId to = 1; to <= runs_.size(); ++to) {
      if (to == from) continue;
      cut_.insert({from, to});
      if (both) cut_.insert({to, from});
    }
  }

  bool Quiet() {
    if (!damaged_.empty()) return false;
    const SimulatedNode* leader = nullptr;
    for (std::unique_ptr<SimulatedNode>& run : runs_) {
      if (!run) continue;
      if (!run->Idle() || run->disk_->DamagedThrough() != 0) return false;
      if (run->driver().node().role() != raft::Role::kLeader) continue;
      if (leader == nullptr || run->driver().node().term() > leader->driver().node().term()) {
        leader = run.get();
      }
    }
    if (leader == nullptr || leader->applied() == 0) return false;
    if (options_.collections && leader->NeedsExpiry()) return false;
    const raft::Index applied = leader->applied();
    const raft::Membership& membership = leader->driver().node().membership();
    if (raft::IsJoint(membership)) return false;
    for (const raft::Peer& peer : membership.peers) {
      if (peer.promote && raft::IsLearner(membership, peer.id)) return false;
    }
    members_ = raft::Members(membership);
    for (raft::NodeId id : members_) {
      std::unique_ptr<SimulatedNode>& run = runs_[id - 1];
      if (!run || run->applied() != applied || run->driver().pending().size() > 0) return false;
      // A new leader's no-op, and with it what lies below, may not be committed yet.
      if (run->driver().node().commit_index() != applied) return false;
      if (run->driver().node().last_index() != applied) return false;
      if (run->driver().node().leader() != leader->id_) return false;
    }
    return true;
  }

  static std::string Difference(const testing_support::Tables& a,
                                const testing_support::Tables& b) {
    for (size_t f = 0; f < engine::kFamilyCount; ++f) {
      testing_support::Table both = a.families[f];
      both.insert(b.families[f].begin(), b.families[f].end());
      for (const auto& [key, value] : both) {
        auto at_a = a.families[f].find(key), at_b = b.families[f].find(key);
        std::string value_a = at_a == a.families[f].end() ? "nothing" : Printable(at_a->second);
        std::string value_b = at_b == b.families[f].end() ? "nothing" : Printable(at_b->second);
        if (value_a == value_b) continue;
        return ": family " + std::to_string(f) + ", " + Printable(key) + ": " + value_a + ", " +
               value_b;
      }
    }
    return "";
  }
  static std::string Printable(const std::string& bytes) {
    std::string text;
    for (unsigned char c : bytes) {
      text +=
          c >= ' ' && c <= '~' ? std::string(1, static_cast<char>(c)) : "\\" + std::to_string(c);
    }
    return text;
  }

  void JudgeCollections(raft::NodeId id) {
    CheckRecords(id);
    const testing_support::MemoryEngine& engine = disks_[id - 1]->engine;
    load_.Judge(*engine.NewView(runs_[id - 1]->WallMs()));
    if (!load_.failure().empty()) Fail(load_.failure());
    testing_support::ChangeAudit audit;
    if (options().bounded_changes) {
      const std::optional<types::Record> stream = types::Peek(*engine.NewView(0), 0, "changes");
      if (stream && stream->header().tree_bytes > kChangeStreamBytes)
        Fail("the change stream exceeds its limit");
    } else if (const std::string wrong = audit.Check(*engine.NewView(0)); !wrong.empty()) {
      Fail(wrong);
    }
    result_.recorded_changes = audit.changes();
    for (int prefix = 0; prefix < 255; ++prefix) {
      result_.spread += engine.NewView(0)->Counts(static_cast<uint8_t>(prefix)).spread;
    }
    for (std::unique_ptr<SimulatedNode>& run : runs_) {
      if (run) CountExpired(*run);
    }
    if (!witness_) return;
    const std::string difference = witness_->Difference(engine.tables());
    if (!difference.empty()) Fail("the witness differs: " + difference);
    constexpr int kQuestions = 200;
    const int64_t now_ms = runs_[id - 1]->WallMs();
    for (int i = 0; i < kQuestions; ++i) {
      const CollectionLoad::Operation question = load_.Question(random_);
      for (const CollectionLoad::Words& words : question.commands) {
        if (CollectionLoad::Ask(*engine.NewView(now_ms), question.db, words) ==
            CollectionLoad::Ask(*witness_->NewView(now_ms), question.db, words)) {
          continue;
        }
        Fail("the witness has another answer to " + words[0] + " " + words.back());
      }
    }
  }

  void Judge() {
    const raft::NodeId first = members_.front();
    const testing_support::Tables& tables = disks_[first - 1]->engine.tables();
    for (raft::NodeId id : members_) {
      if (!(disks_[id - 1]->engine.tables() == tables)) {
        Fail("replicas " + std::to_string(first) + " and " + std::to_string(id) +
             " hold different bytes" + Difference(tables, disks_[id - 1]->engine.tables()));
        return;
      }
    }
    if (options_.collections) JudgeCollections(first);
    if (const std::string broken = messages_.Judge(SubscribersOf(members_)); !broken.empty())
      Fail(broken);
    std::vector<std::string> finals;
    for (int key = 0; key < kKeys; ++key) finals.push_back(Value(static_cast<int>(first - 1), key));
    for (const Placed& placed : placed_) {
      const std::string& value = finals[static_cast<size_t>(placed.key)];
      size_t at = value.find(placed.token);
      if (at == std::string::npos) {
        Fail("acknowledged append " + placed.token + " is lost");
      } else if (at + placed.token.size() != placed.length) {
        Fail("append " + placed.token + " is not where its reply said");
      }
    }
    for (const auto& [key, value] : seen_) {
      if (!finals[static_cast<size_t>(key)].starts_with(value)) Fail("a read saw what never was");
    }
    std::set<std::string> tokens;
    for (const std::string& value : finals) {
      size_t at = 0;
      while (at < value.size()) {
        size_t end = value.find('>', at);
        std::string token = value.substr(at, end + 1 - at);
        if (!tokens.insert(token).second) Fail("append " + token + " was applied twice");
        if (refused_.contains(token)) Fail("append " + token + " was refused and applied");
        at = end + 1;
      }
    }
    for (const std::string& value : finals) {
      for (char c : value) Mix(static_cast<uint64_t>(c));
    }
    Mix(now_ns_);
  }

 public:
  std::string Value(int node, int key) {
    return ValueIn(*disks_[static_cast<size_t>(node)]->engine.NewView(0), key);
  }
  static std::string ValueIn(const engine::View& view, int key) {
    commands::ReadContext context(view, 0, /*seed=*/0);
    std::string out;
    resp::Writer writer(&out, 2);
    std::string name = "key" + std::to_string(key);
    std::vector<std::string_view> args = {"GET", name};
    CHECK_OK(FindDataCommand("GET")->handler.read(context, args, writer));
    if (out == "$-1\r\n") return "";
    size_t line = out.find("\r\n");
    return out.substr(line + 2, out.size() - line - 4);
  }

 private:
  const SimulationOptions options_;
  Random random_;
  std::set<uint64_t> disk_numbers_;
  std::vector<raft::NodeId> members_;  // as of the last Quiet
  int64_t now_ns_ = 1'000'000'000;
  bool healing_ = false;
  bool all_due_ = false;
  int64_t seen_expired_ms_ = 0;
  std::vector<std::unique_ptr<Disk>> disks_;
  std::vector<std::unique_ptr<SimulatedNode>> runs_;
  std::vector<int64_t> paused_until_ns_;
  size_t alone_ = 0;
  int64_t isolate_at_ns_ = 0;
  std::vector<Packet> network_;
  std::set<std::pair<raft::NodeId, raft::NodeId>> cut_;
  std::set<raft::NodeId> damaged_;  // whether or not they know it
  uint64_t next_token_ = 1;
  std::map<raft::Index, uint64_t> digests_;
  MessageJudge messages_{options_.changes ? 2 : options_.nodes / 2 + 1};
  CollectionLoad load_;
  ModuleLoad module_load_;
  std::optional<Witness> witness_;
  std::vector<size_t> acknowledged_;
  std::vector<Placed> placed_;
  std::set<std::string> unknown_, refused_;
  std::vector<std::pair<int, std::string>> seen_;
  SimulationResult result_;
};

SimulatedNode::SimulatedNode(Simulation* simulation, raft::NodeId id, Disk* disk)
    : SimulatedReplica(id, disk, FindDataCommand),
      simulation_(simulation),
      listens_(id % 2 == 0 || simulation->options().messages),
      subscriber_(simulation->messages().Subscribe()) {
  // Of every other node's clients: what is gathered for them may change nothing.
  interest_.AddKeys(1);
  interest_.AddMessages(1);
  interest_.SetNotifyClasses(UINT32_MAX);
  state_machine_.set_interest(listens_ ? &interest_ : nullptr);
  RaftRoleOptions role;
  DriverOptions& options = role.driver;
  options.script_limits = {.steps = 100'000, .memory_bytes = 8 << 20};
  options.raft.seed = simulation->options().seed * 100 + disk->runs;
  options.raft.election_ticks = simulation->election_ticks();
  options.raft.lease_ticks = options.raft.election_ticks * 9 / 10;
  // Some nodes ask for no particular promise, like those of older versions.
  if ((simulation->options().seed + id) % 4 != 0) {
    options.raft.promise_ticks = options.raft.election_ticks * 7 / 10;
  }
  if (simulation->options().trust_disconnections) {
    options.raft.fault = raft::Fault::kDisconnectionEndsPromise;
  }
  options.raft.cache_bytes = 2000;
  if (simulation->options().seed % 3 == 1) {
    Random limits(options.raft.seed);
    DrawLimits(limits, &options);
  }
  options.request_timeout_ns = 800'000'000;
  options.log_retain_bytes = simulation->options().log_damage ? 1 << 30 : 1000;
  options.command_memory_bytes = CommandMemoryBytes(id);
  for (int i = 1; i <= simulation->options().nodes; ++i) role.seeds[i] = Simulation::Url(i);
  role.on_removed = [this] { removed_ = true; };
  role.topology.own = {id, std::string(kNodeNameSize, static_cast<char>('a' + id)), "host",
                       static_cast<uint16_t>(1 + disk->runs % 3), false};
  disk->engine.txn().events().Take(0);  // The engine outlives a crash, but its events must not.
  Start(role);
}

void SimulatedNode::SendFrame(raft::NodeId to, std::string frame) {
  simulation_->SendFrame(id_, to, std::move(frame));
}
void SimulatedNode::OnFrame(raft::NodeId from, std::string_view bytes) {
  if (!Receive(from, bytes)) {
    simulation_->Fail("a frame of node " + std::to_string(from) + " was refused");
  }
}
// The runs that change the membership also have a link that is full now and then.
bool SimulatedNode::HasCapacity(raft::NodeId, wire::Channel, size_t) const {
  return !simulation_->options().changes || ++forward_attempts_ % 7 != 0;
}
void SimulatedNode::SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) {
  simulation_->SendSnapshot(id_, to, snapshot, disk_->engine.tables());
}

void SimulatedNode::AskChange(MembershipChange change) {
  ++changes_;
  role_->ChangeMembership(std::move(change), [this](const ChangeResult& result) {
    --changes_;
    simulation_->OnChanged(result);
  });
}

int64_t SimulatedNode::BootNs() const { return stale_clock_ns_.value_or(simulation_->now_ns()); }

int64_t SimulatedNode::WallMs() const {
  // The wall clock of each node jumps every second, by up to an hour: it decides when keys expire,
  // and neither leases nor timeouts nor what is read. Collections expire, so there it jumps by less
  // than what they live, until the end, when all that is due has to go.
  const int64_t now_ns = simulation_->now_ns();
  Random jump(static_cast<uint64_t>(now_ns / 1'000'000'000) * 64 + id_);
  if (simulation_->options().one_bad_clock) {
    const bool wrong = id_ == 1 && simulation_->has_acknowledged();
    return simulation_->TrueWallMs() +
           (wrong ? static_cast<int64_t>(jump.Uniform(2 * kYearMs)) - kYearMs : 0);
  }
  const bool collections = simulation_->options().collections;
  const int64_t all_due_ms = simulation_->all_due() ? 2 * CollectionLoad::kMaxNearMs : 0;
  return now_ns / 1'000'000 + all_due_ms +
         static_cast<int64_t>(jump.Uniform(collections ? 700 : 3'600'000));
}

void SimulatedNode::Abandon(uint64_t seq, Lane lane, BatchReply reply) {
  if (simulation_->options().answer_twice && lane == kClientLane) return OnReply(reply);
  SimulatedReplica::Abandon(seq, lane, std::move(reply));
}

void SimulatedNode::OnReply(const BatchReply& reply) {
  auto it = appends_.find(reply.ticket);
  if (it == appends_.end()) {
    simulation_->Fail("two answers to one command");
    return;
  }
  Op op = it->second;
  appends_.erase(it);
  switch (reply.outcome) {
    case BatchOutcome::kApplied: {
      if (op.on_collections) {
        CollectionLoad::Replies replies(op.on_collections->commands.size());
        CHECK_EQ(reply.ends.size(), replies.size());
        std::string_view rest = reply.bytes;
        for (size_t i = 0; i < replies.size(); ++i) {
          CHECK(resp::ParseValue(&rest, &replies[i]) == resp::ParseResult::kValue);
          CHECK_EQ(reply.bytes.size() - rest.size(), reply.ends[i].at);
        }
        simulation_->OnCollections(op, replies);
        return;
      }
      if (op.token.empty()) {  // a read that rode in the log
        std::string value;
        if (reply.bytes != "$-1\r\n") {
          size_t line = reply.bytes.find("\r\n");
          value = reply.bytes.substr(line + 2, reply.bytes.size() - line - 4);
        }
        simulation_->OnRead(op, value);
        return;
      }
      CHECK(reply.ends.size() == 1 || reply.ends.size() == 3);
      CHECK_EQ(reply.bytes[0], ':');
      simulation_->OnAppended(op, std::stoul(reply.bytes.substr(1)));
      return;
    }
    case BatchOutcome::kUnknown:
      if (op.on_collections || !op.token.empty()) simulation_->OnUnknown(op);
      return;
    case BatchOutcome::kNotApplied:
      if (op.on_collections || !op.token.empty()) simulation_->OnRefused(op);
      return;
  }
}

void SimulatedNode::Work(Random& random) {
  role().ReadClock();
  // Messages are published early only while the disk is slower than the network.
  if (!simulation_->options().messages || simulation_->healing() || random.OneIn(6))
    SyncSome(random);
  if (!ApplySome(random) || !simulation_->options().collections) return;
  ChangeSettings(random);
  RunJobs(random, simulation_->options().free_floors ? CollectionLoad::kMaxNearMs : 0);
}

void SimulatedNode::BeforeApply(const raft::Entry& entry) { simulation_->OnApply(entry); }

void SimulatedNode::OnShown() {
  simulation_->OnDigest(applied(), disk_->engine.txn().digest().value());
}

void SimulatedNode::OnEvents(const engine::CommitEvents& events) {
  for (size_t i = 0; i < events.size(); ++i) {
    if (events[i].kind == engine::EventKind::kMessage && events[i].key == kChannel)
      simulation_->OnHeard(*this, std::string(events[i].message), events.index() == 0);
  }
}

void SimulatedNode::OnStateReplaced() {
  subscriber_ = simulation_->messages().Subscribe();
  simulation_->OnStateReplaced(id_);
}

bool SimulatedNode::StateIsDamaged() const {
  return SimulatedReplica::StateIsDamaged() &&
         simulation_->options().repair_fault != RepairFault::kHidesDamage;
}

// Turns the change stream on, starts and drops the key index, and sets maxmemory just below the
// size now and then. LRU and LFU would depend on the real clock.
void SimulatedNode::ChangeSettings(Random& random) {
  if (driver().node().role() != raft::Role::kLeader || !random.OneIn(16)) return;
  const std::unique_ptr<engine::View> view = disk_->engine.NewView(0);
  const uint8_t version = engine::ReadEntrySettings(*view).machine_version;
  const auto set = [this](const engine::SettingValues& values) {
    role_->Submit(kNoLane, 0, SettingsBatch(SettingsAction::kSet, id_, values), 1);
  };
  const bool bounded = simulation_->options().bounded_changes;
  if (simulation_->options().change_stream && !changes::FindStream(*view) &&
      version >= (bounded ? engine::kBoundedWork : engine::kCoordination)) {
    engine::SettingValues values = {{"change-stream", "changes"}, {"change-stream-values", "yes"}};
    if (bounded) values["change-stream-max-bytes"] = std::to_string(kChangeStreamBytes);
    if (bounded) values["notify-keyspace-events"] = "AKE";                 // a propagated option
    if (bounded) values["notify-keyspace-events@"] = std::to_string(id_);  // and its stamp
    set(values);
  }
  if (version >= engine::kOneConfiguration && !simulation_->healing()) {
    const std::string number = std::to_string(applied() % 5);
    BatchBuilder users;
    const std::vector<std::string_view> change = {"ACL", applied() % 3 == 0 ? "DELUSER" : "SETUSER",
                                                  number};
    users.Add(ItemKind::kWrite, 2, 0, change);
    role_->Submit(kNoLane, 0,
                  SettingsBatch(SettingsAction::kFill, id_, {{"timeout", number}}) + users.Take(),
                  2);
  }
  if (simulation_->options().seed % 2 == 1 && version >= engine::kNameIndex &&
      !simulation_->healing()) {
    const bool wants_index = applied() / 100 % 4 != 3;
    if (simulation_->options().seed % 4 == 3 && version >= engine::kIndexBalance) {
      BatchBuilder report;
      const std::string_view args[] = {"room", wants_index ? "9000000" : "-9000000"};
      report.Add(key_index::kIndexNames, 2, 0, args);
      role_->Submit(kNoLane, 0, report.Take(), 1);
    } else if (wants_index != types::NameIndex::Load(*view).has_value()) {
      set({{"key-index", wants_index ? "yes" : "no"}});
    }
  }
  if (simulation_->options().seed % 4 < 2 || version < engine::kCurrentRedis) return;
  if (eviction_.limit_bytes > 0) {
    set({{"maxmemory", "0"}});
  } else if (engine::ReadClusterSettings(*view).limited_databases != 0) {
    set({{"maxmemory-databases", ""}});
  } else if (!simulation_->healing() && version >= engine::kSharedClusters && random.OneIn(3)) {
    const int64_t bytes = types::DatabaseCounts(*view, 1).bytes * 99 / 100;
    set({{"maxmemory-databases", "1=" + std::to_string(bytes)},
         {"maxmemory-policy", "allkeys-random"}});
  } else if (!simulation_->healing()) {
    set({{"maxmemory", std::to_string(types::LogicalBytes(*view) * 99 / 100)},
         {"maxmemory-policy", "allkeys-random"}});
  }
}

void SimulatedNode::ReviewJobItem(Item* item) {
  if (item->kind == ItemKind::kConvert) simulation_->OnConvert();
  if (item->kind == ItemKind::kReclaim) simulation_->OnReclaim();
  if (item->kind == search::kBuildIndex) simulation_->OnIndexBuild();
  if (item->kind != ItemKind::kEvict) return;
  // The judge follows the keys of database 0, so they are not evicted.
  const std::unique_ptr<engine::View> view = disk_->engine.NewView(0);
  for (size_t i = item->args.size(); i > 0; i -= 2) {
    const auto victim = item->args.begin() + static_cast<ptrdiff_t>(i - 2);
    const std::optional<types::KeyPlace> place = types::FindPlace(*view, *victim);
    if (!place || place->db == 0) item->args.erase(victim, victim + 2);
  }
}

bool SimulatedNode::NeedsExpiry() const {
  std::unique_ptr<engine::View> view = disk_->engine.NewView(WallMs());
  return types::NeedsReclaim(*view) || types::NeedsConversion(*view) ||
         types::Census::Load(*view) || !types::CollectExpired(*view, view->now_ms(), 1).empty() ||
         !types::CollectExpiredFields(*view, view->now_ms(), 1).empty();
}

void SimulatedNode::Deliver(ReadPermission permission) {
  if (permission.granted) return ServeRead(permission.ticket);
  if (reads_.erase(permission.ticket) == 0) simulation_->Fail("two answers to one read");
}

void SimulatedNode::ServeRead(uint64_t ticket) {
  auto it = reads_.find(ticket);
  if (it == reads_.end()) {
    simulation_->Fail("two answers to one read");
    return;
  }
  Op op = it->second;
  reads_.erase(it);
  const std::unique_ptr<engine::View> view = disk_->engine.NewView(
      simulation_->options().expire_by_own_clock ? WallMs() : role_->gate().ViewTimeMs());
  if (applied() > 0 && !simulation_->options().break_reads) simulation_->JudgeExpiry(op, *view);
  if (op.on_collections) {
    CollectionLoad::Replies replies;
    for (const CollectionLoad::Words& words : op.on_collections->commands) {
      replies.push_back(CollectionLoad::Ask(*view, op.on_collections->db, words));
    }
    simulation_->OnCollections(op, replies);
    return;
  }
  simulation_->OnRead(op, simulation_->Value(static_cast<int>(id_ - 1), op.key));
}

void SimulatedNode::Submit(uint64_t ticket, Op op, BatchBuilder& batch) {
  appends_[ticket] = std::move(op);
  SubmitBatch(ticket, &batch);
}

void SimulatedNode::RequestRead(uint64_t ticket, Op op) {
  op.seen_expired_ms = simulation_->seen_expired_ms();
  reads_[ticket] = std::move(op);
  if (role_->gate().MayReadNow(*this) || simulation_->options().break_reads) {
    return ServeRead(ticket);
  }
  AskToRead(ticket);
}

void SimulatedNode::StartOpOnCollections(Random& random) {
  Op op;
  CollectionLoad& load = simulation_->load();
  const auto has = [this](int version) {
    return engine::ReadEntrySettings(disk_->engine.txn()).machine_version >= version;
  };
  CollectionLoad::Operation next;
  if (next_ticket_ % 16 == 0 && has(engine::kMigration)) {
    next = load.OnImport(random);
  } else if (simulation_->options().modules && has(engine::kBoundedWork) && random.OneIn(2)) {
    // MemoryTxn does not count reads as steps, so the witness would divide a build differently.
    next = simulation_->module_load().Next(random, !simulation_->options().witness);
  } else {
    next = load.Next(random);
  }
  op.on_collections = std::make_shared<const CollectionLoad::Operation>(std::move(next));
  const CollectionLoad::Operation& operation = *op.on_collections;
  bool rides = random.OneIn(4);
  BatchBuilder builder;
  for (const CollectionLoad::Words& words : operation.commands) {
    std::vector<std::string_view> args(words.begin(), words.end());
    Item item;
    item.kind = operation.reads ? ItemKind::kRead : ItemKind::kWrite;
    item.args = args;
    Result<const commands::CommandSpec*> spec = CheckItem(item, FindDataCommand);
    CHECK_MSG(spec.ok(), spec.ToString());
    if (((*spec)->flags & commands::kLargeReply) != 0) rides = false;
    builder.Add(item.kind, 2, operation.db, args);
  }
  const uint64_t ticket = next_ticket_++;
  if (operation.reads && !rides) return RequestRead(ticket, std::move(op));
  Submit(ticket, std::move(op), builder);
}

void SimulatedNode::StartMessage(Random& random) {
  Op op = {.token = simulation_->NewToken(), .publishes = true};
  MessageJudge::Message& message = simulation_->messages()[op.token];
  message.audience = simulation_->SubscribersOf(raft::Members(driver().node().membership()));
  message.key = static_cast<int>(random.Uniform(kKeys));
  message.must_hold = simulation_->Floor(message.key);
  BatchBuilder builder;
  builder.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"PUBLISH", kChannel, op.token});
  Submit(next_ticket_++, op, builder);
}

void SimulatedNode::StartOps(Random& random) {
  if (lacks_state()) return;  // it serves no clients
  if (simulation_->options().live_import) {
    simulation_->OnImported(CountImported(disk_->engine.txn()));
    const std::string request = NextImportRequest(disk_->engine.txn(), random);
    BatchBuilder batch;
    batch.Add(ItemKind::kFollow, 2, 0, std::vector<std::string_view>{request});
    role_->Submit(kNoLane, 0, batch.Take(), 1);
    return;
  }
  if (simulation_->options().presence && random.OneIn(8)) {
    PresenceBatch batch;
    batch.AddRandom(random, applied()).AddRandom(random, applied());
    const uint32_t count = batch.builder.count();
    role_->Submit(kNoLane, 0, batch.builder.Take(), count);
  }
  const bool collections = simulation_->options().collections;
  const size_t clients = collections ? kCollectionClientsPerNode : kClientsPerNode;
  // A leader whose clients all wait for a quorum would serve no read.
  const bool races = simulation_->options().lease_races || simulation_->options().rejected_leaders;
  if (appends_.size() + reads_.size() >= clients && !races) return;
  if (simulation_->now_ns() < scheduler_.board().hold_writes_until_ns) return;
  if (simulation_->options().messages && !random.OneIn(8)) return StartMessage(random);
  if (collections && !random.OneIn(8)) return StartOpOnCollections(random);
  Op op;
  op.key = static_cast<int>(random.Uniform(kKeys));
  op.must_hold = simulation_->Floor(op.key);
  std::string key = "key" + std::to_string(op.key);
  uint64_t ticket = next_ticket_++;
  bool rides = random.OneIn(8);
  if (!rides && random.OneIn(2)) {
    RequestRead(ticket, std::move(op));
    return;
  }
  BatchBuilder builder;
  std::vector<std::string_view> args;
  if (rides) {
    args = {"GET", key};
    builder.Add(ItemKind::kRead, 2, 0, args);
  } else {
    op.token = simulation_->NewToken();
    const std::string owner = "owner" + std::to_string(ticket);
    args = {"APPEND", key, op.token};
    if (ticket % 8 == 0 &&
        engine::ReadEntrySettings(disk_->engine.txn()).machine_version >= engine::kCoordination) {
      args.insert(args.begin(), {"ONCE", op.token});
      for (int attempt = 0; attempt < 2; ++attempt) builder.Add(ItemKind::kWrite, 2, 0, args);
      // All runs use the same tickets, so a replica that has lost a token soon diverges.
      args = {"ONCE", owner, "LOCK", "ACQUIRE", "lock", owner, "200", "QUEUE"};
    }
    builder.Add(ItemKind::kWrite, 2, 0, args);
  }
  Submit(ticket, op, builder);
}

}  // namespace

SimulationResult RunSimulation(const SimulationOptions& options) {
  // Nodes would log every election and every jump of a clock.
  CHECK_OK(log::SetLevel("critical"));
  SimulationResult result = Simulation(options).Go();
  CHECK_OK(log::SetLevel("info"));
  return result;
}

}  // namespace metastore::replica
