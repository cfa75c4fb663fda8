// Three replicas apply one committed log with long and endless scripts, each at its own pace. The
// seed decides where a script pauses, when it is killed, which proposals are lost, and when a
// replica crashes or installs a snapshot. Replicas therefore abort at different points, and must
// still agree.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <semaphore>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/random.h"
#include "commands/core/command_table.h"
#include "machine/state_machine.h"
#include "replica/scripts/log_scripts.h"
#include "tests/support/memory_engine.h"
#include "types/core/keyspace.h"

namespace metastore::replica {
namespace {

using Words = std::vector<std::string>;

class SteppedClock final : public Clock {
 public:
  int64_t BootNs() const override { return ns; }
  int64_t WallMs() const override { return ns / 1'000'000; }
  int64_t ns = 0;
};

// Apply runs on a thread that takes turns with the test, so that it can pause inside a script.
class ScriptReplica final : private Referee {
 public:
  ScriptReplica(raft::NodeId id, testing_support::MemoryEngine* engine, const Clock* clock,
                const std::vector<raft::Entry>* log, uint64_t seed)
      : scripts(clock, [] {}),
        machine(engine, id, 1, server::FindCommandSpec),
        log_(log),
        random_(seed),
        shown_(machine.applied().index),
        received_(shown_) {
    machine.set_referee(this);
  }
  ~ScriptReplica() override { Leave(); }

  void Receive(size_t count) {
    count = std::min(count, log_->size() - received_);
    scripts.OnCommitted(std::span(*log_).subspan(received_, count), shown_);
    received_ += count;
  }
  // Runs until the entry is applied or its script pauses. True: an entry was applied.
  bool Step() {
    if (!thread_.joinable()) {
      if (shown_ == received_) return false;
      done_ = false;
      thread_ = std::thread([this, entry = (*log_)[shown_]] { Apply(entry); });
    }
    resumed_.release();
    paused_.acquire();
    if (!done_) return false;
    thread_.join();
    if (abandoned_) return false;
    machine.Commit();
    shown_ = machine.applied().index;
    return true;
  }
  // Ends the entry in progress as a shutdown does.
  void Leave() {
    scripts.Abandon();
    while (thread_.joinable()) Step();
  }
  raft::Index shown() const { return shown_; }

  LogScripts scripts;
  StateMachine machine;
  std::vector<LaneReply> replies;

 private:
  void Apply(const raft::Entry& entry) {
    resumed_.acquire();
    try {
      machine.Apply(entry, &replies);
    } catch (const EntryAbandoned&) {
      abandoned_ = true;
    }
    done_ = true;
    paused_.release();
  }
  void Pause() {
    paused_.release();
    resumed_.acquire();
  }
  void Begin(const ScriptRun& run) override { scripts.Begin(run); }
  bool MayContinue(const commands::ScriptProgress& progress) override {
    if (random_.OneIn(progress.is_long ? 3 : 10)) Pause();
    return scripts.MayContinue(progress);
  }
  Ruling End(const commands::ScriptProgress& progress, std::string_view limit_error) override {
    for (;; Pause()) {
      if (std::optional<Ruling> ruling = scripts.TryEnd(progress, limit_error)) return *ruling;
    }
  }

  const std::vector<raft::Entry>* const log_;
  Random random_;
  raft::Index shown_;
  size_t received_;
  std::thread thread_;
  std::binary_semaphore resumed_{0}, paused_{0};
  bool done_ = false;
  bool abandoned_ = false;
};

class ScriptSimulation {
 public:
  explicit ScriptSimulation(uint64_t seed) : random_(seed) {
    for (size_t i = 0; i < kReplicas; ++i) Start(i);
  }

  void Run() {
    for (int step = 0; step < 1500; ++step) {
      if (random_.OneIn(60)) SubmitCommands();
      if (random_.OneIn(40)) KillClient();
      if (random_.OneIn(150)) Restart(1 + random_.Uniform(kReplicas - 1));
      Step(random_.Uniform(kReplicas));
    }
    for (int step = 0; step < 1'000'000 && !IsSettled(); ++step) Step(step % kReplicas);
    ASSERT_TRUE(IsSettled());
    Judge();
  }

  int committed = 0, aborted = 0, dropped = 0, snapshots = 0;

 private:
  static constexpr size_t kReplicas = 3;
  static constexpr uint64_t kCommandMemoryBytes = 256 << 10;

  void Start(size_t i) {
    replicas_[i] =
        std::make_unique<ScriptReplica>(i + 1, &engines_[i], &clock_, &log_, random_.Next());
  }

  // Replica 0 is never restarted, because it collects the replies.
  void Restart(size_t i) {
    replicas_[i].reset();
    engines_[i].Crash();
    if (random_.OneIn(2)) {
      engines_[i].Replace(engines_[0].tables());
      ++snapshots;
    }
    Start(i);
  }

  void Append(raft::NodeId node, uint64_t ticket, uint32_t count, std::string body) {
    std::string data;
    BeginEntry(1000, random_.Next(), &data, {}, engine::kMachineVersion, 0, kCommandMemoryBytes);
    data += EncodeBatch({node, 1, ++seqs_[node], 0, ticket, count}, std::move(body));
    log_.push_back(
        {1, log_.size() + 1, raft::EntryType::kNormal, std::make_shared<const std::string>(data)});
  }

  // Each command sets its own key first, so that the key shows whether it took effect.
  Words NextCommand(const std::string& key) {
    const std::string start = "redis.call('SET', KEYS[1], math.random(9)) ";
    const std::string walk = "for i = 1, 6 do redis.call('SCAN', 0) redis.call('INCR', 'n') end ";
    const Words bodies = {
        "return 1",
        walk + "return 1",
        walk + "while true do redis.call('SPOP', 's') redis.call('SADD', 's', 1, 2, 3) end",
        walk + "while true do redis.call('APPEND', 'a', string.rep('x', 20000)) end",
    };
    if (random_.OneIn(3)) return {"SET", key, "v"};
    Words words = {"EVAL", start + bodies[random_.Uniform(bodies.size())], "1", key};
    if (random_.OneIn(3)) words.insert(words.begin(), {"ONCE", key});
    return words;
  }

  static std::string KeyOf(uint64_t ticket, size_t number) {
    return "key-" + std::to_string(ticket) + "-" + std::to_string(number);
  }

  void SubmitCommands() {
    BatchBuilder batch;
    ++tickets_;
    for (size_t i = 0, count = 1 + random_.Uniform(3); i < count; ++i) {
      const Words words = NextCommand(KeyOf(tickets_, i));
      batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>(words.begin(), words.end()));
    }
    const uint32_t count = batch.count();
    Append(1, tickets_, count, batch.Take());
  }

  void KillClient() {
    const DropRequest request = {0, {{tickets_, random_.Uniform(2), 3}}};
    Append(1, 0, 1, VerdictBatch(EncodeDropRequest(request)));
  }

  void Step(size_t i) {
    ScriptReplica& replica = *replicas_[i];
    clock_.ns += 20'000'000;
    if (random_.OneIn(2)) replica.Receive(random_.Uniform(3));
    if (random_.OneIn(50)) replica.scripts.Kill(INT64_MAX, [](KillOutcome) {});
    if (replica.Step()) {
      const uint64_t digest = engines_[i].txn().digest().value();
      EXPECT_EQ(digests_.emplace(replica.shown(), digest).first->second, digest);
      EXPECT_TRUE(CheckDroppedCommands(*engines_[i].NewView(0)).ok());
      if (random_.OneIn(4)) CHECK_OK(engines_[i].Flush());
    }
    std::optional<std::string> proposal = replica.scripts.Poll({3000}, replica.shown());
    if (proposal && !random_.OneIn(4)) Append(9, 0, 1, std::move(*proposal));
    // A read that overtakes the script must not miss what another replica has shown.
    const raft::Index readable = replica.scripts.readable_through();
    if (readable > replica.shown() && readable == log_.size()) {
      for (const auto& other : replicas_) EXPECT_LE(other->shown(), replica.shown());
    }
  }

  bool IsSettled() const {
    return std::ranges::all_of(replicas_, [&](auto& r) { return r->shown() == log_.size(); });
  }

  void Judge() {
    std::string record;
    EXPECT_FALSE(
        engines_[0].txn().Get(engine::Family::kSystem, engine::kDroppedCommandsKey, &record));
    const std::unique_ptr<engine::View> view = engines_[0].NewView(0);
    for (const LaneReply& answer : replicas_[0]->replies) {
      if (answer.reply.ticket == 0) continue;
      size_t begin = 0;
      for (size_t i = 0; i < answer.reply.ends.size(); begin = answer.reply.ends[i++].at) {
        const std::string reply = answer.reply.bytes.substr(begin, answer.reply.ends[i].at - begin);
        EXPECT_EQ(types::Exists(*view, 0, KeyOf(answer.reply.ticket, i)), reply[0] != '-') << reply;
        committed += reply == ":1\r\n";
        aborted += reply.starts_with("-ERR Script killed");
        dropped += reply.starts_with("-ERR the command was dropped");
      }
    }
  }

  Random random_;
  SteppedClock clock_;
  std::vector<raft::Entry> log_;
  std::map<raft::NodeId, uint64_t> seqs_;
  uint64_t tickets_ = 0;
  std::map<raft::Index, uint64_t> digests_;
  testing_support::MemoryEngine engines_[kReplicas];
  std::unique_ptr<ScriptReplica> replicas_[kReplicas];
};

// Pins state machine 10: the records, the stored drop requests, the replies and the digest.
TEST(ScriptSimulationTest, AKnownLogWithVerdictsHasKnownResults) {
  std::vector<raft::Entry> log;
  const auto append = [&log](uint32_t count, std::string body) {
    std::string data;
    BeginEntry(1000, 7, &data, {}, engine::kBoundedWork);
    const uint64_t index = log.size() + 1;
    data += EncodeBatch({1, 1, index, 0, index, count}, std::move(body));
    log.push_back({1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(data)});
  };
  const auto eval = [&append](const std::string& rest) {
    const std::string source = "for i = 1, 4 do redis.call('SCAN', 0) end " + rest;
    BatchBuilder batch;
    batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"EVAL", source, "0"});
    append(1, batch.Take());
  };
  using namespace std::string_view_literals;
  eval("redis.call('INCR', 'n') while true do end");
  eval("return redis.call('INCRBY', 'n', 10)");
  eval("return redis.call('INCRBY', 'n', 100)");
  append(1, VerdictBatch("d\0\2\0\1"sv));
  append(1, VerdictBatch("a\1\0ERR killed"sv));
  append(1, VerdictBatch("c\1\0"sv));
  append(1, VerdictBatch("c\3\0"sv));

  testing_support::MemoryEngine engine;
  const SteppedClock clock;
  ScriptReplica replica(1, &engine, &clock, &log, 1);
  replica.Receive(log.size());
  while (replica.shown() < 1) replica.Step();
  std::string record;
  ASSERT_TRUE(engine.txn().Get(engine::Family::kSystem, "D", &record));
  EXPECT_EQ(record, "\1\1\4\5d\0\2\0\1"sv);
  while (replica.shown() < log.size()) replica.Step();
  EXPECT_EQ(replica.replies[0].reply.bytes, "-ERR killed\r\n");
  EXPECT_EQ(replica.replies[1].reply.bytes,
            "-ERR the command was dropped: its client was killed\r\n");
  EXPECT_EQ(replica.replies[2].reply.bytes, ":100\r\n");
  EXPECT_EQ(engine.txn().digest().value(), 14947573041868020466u);
}

TEST(ScriptSimulationTest, ReplicasAgreeWhereverTheyAbortAScript) {
  int committed = 0, aborted = 0, dropped = 0, snapshots = 0;
  for (uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ScriptSimulation simulation(seed);
    simulation.Run();
    committed += simulation.committed;
    aborted += simulation.aborted;
    dropped += simulation.dropped;
    snapshots += simulation.snapshots;
  }
  EXPECT_GT(committed, 20);
  EXPECT_GT(aborted, 20);
  EXPECT_GT(dropped, 20);
  EXPECT_GT(snapshots, 20);
}

}  // namespace
}  // namespace metastore::replica
