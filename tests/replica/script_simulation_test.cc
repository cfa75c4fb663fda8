// Three replicas apply one committed log with long scripts, commands and transactions, each at its
// own pace. The seed decides where a run pauses, when it is killed, which proposals are lost, and
// when a replica crashes or installs a snapshot. Replicas therefore abort at different points, and
// must still agree.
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

void Add(BatchBuilder* batch, const Words& words, ItemKind kind = ItemKind::kWrite) {
  batch->Add(kind, 2, 0, std::vector<std::string_view>(words.begin(), words.end()));
}

// Lengths of lists. Sorting the first is long, and sorting the second three times is.
constexpr int kLong = 1300;
constexpr int kShort = 400;

Words FillList(int length = kLong) {
  Words words = {"RPUSH", std::to_string(length)};
  for (int i = 0; i < length; ++i) words.push_back(std::to_string(i));
  return words;
}

// Looks up a key for each element, and replies 2.
Words Sort(const std::string& destination, int length = kLong) {
  return {"SORT",     std::to_string(length), "BY", destination + ":*", "LIMIT", "0", "2", "STORE",
          destination};
}

// The arguments of a transaction item.
Words Transaction(const std::vector<Words>& commands) {
  BatchBuilder items;
  for (const Words& words : commands) {
    Add(&items, words, words[0] == "GET" ? ItemKind::kRead : ItemKind::kWrite);
  }
  return {"", items.Take()};
}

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
    } catch (const unwind::Abandoned&) {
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
  ScriptSimulation(uint64_t seed, bool with_commands)
      : random_(seed), with_commands_(with_commands) {
    for (size_t i = 0; i < kReplicas; ++i) Start(i);
    BatchBuilder batch;
    Add(&batch, FillList());
    Add(&batch, FillList(kShort));
    if (with_commands) Append(9, 0, 2, batch.Take());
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
  int sorted = 0, executed = 0, discarded = 0;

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
    BeginEntry(1000, random_.Next(), &data, {}, engine::kMachineVersion, 0,
               kCommandMemoryBytes * (with_commands_ ? 8 : 1));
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

  // Only the first command writes `key`.
  Words NextTransaction(const std::string& key) {
    std::vector<Words> commands = {{"SET", key, "v"}};
    if (random_.OneIn(3)) commands.insert(commands.begin(), {"ONCE", key});
    const std::string library = "#!lua name=l\nredis.register_function('f', function() " +
                                ("return redis.call('SET', 'f', '" + key + "') end)");
    for (uint64_t left = 1 + random_.Uniform(5); left > 0; --left) {
      const std::vector<Words> choices = {
          Sort("sorted"),      Sort("sorted" + std::to_string(left), kShort),
          {"GET", "n"},        {"FUNCTION", "LOAD", "REPLACE", library},
          {"FCALL", "f", "0"}, NextCommand(key + "-" + std::to_string(left)),
      };
      commands.push_back(choices[random_.Uniform(choices.size())]);
    }
    return Transaction(commands);
  }

  void AddLongCommand(const std::string& key, BatchBuilder* batch) {
    if (random_.OneIn(2)) return Add(batch, NextTransaction(key), ItemKind::kTransaction);
    Words words = Sort(key);
    if (random_.OneIn(3)) words.insert(words.begin(), {"IFREV", key, "0"});
    if (random_.OneIn(3)) words.insert(words.begin(), {"ONCE", key});
    Add(batch, words);
  }

  static std::string KeyOf(uint64_t ticket, size_t number) {
    return "key-" + std::to_string(ticket) + "-" + std::to_string(number);
  }

  void SubmitCommands() {
    BatchBuilder batch;
    ++tickets_;
    if (tickets_ % 8 == 0) batch.Add(ItemKind::kLowDisk, 2, 0, {});
    for (size_t i = 0, count = 1 + random_.Uniform(3); i < count; ++i) {
      if (with_commands_) {
        AddLongCommand(KeyOf(tickets_, i), &batch);
      } else {
        Add(&batch, NextCommand(KeyOf(tickets_, i)));
      }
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
        sorted += reply == ":2\r\n";
        executed += reply.starts_with('*');
        discarded += reply.starts_with("-EXECABORT");
        dropped += reply.starts_with("-ERR the command was dropped");
      }
    }
  }

  Random random_;
  const bool with_commands_;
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
    ScriptSimulation simulation(seed, /*with_commands=*/false);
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

TEST(ScriptSimulationTest, ReplicasAgreeWhereverTheyAbortACommandOrTransaction) {
  int sorted = 0, aborted = 0, executed = 0, discarded = 0, snapshots = 0;
  for (uint64_t seed = 1; seed <= 6 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    ScriptSimulation simulation(seed, /*with_commands=*/true);
    simulation.Run();
    sorted += simulation.sorted;
    aborted += simulation.aborted;
    executed += simulation.executed;
    discarded += simulation.discarded;
    snapshots += simulation.snapshots;
  }
  for (const int count : {sorted, aborted, executed, discarded, snapshots}) EXPECT_GT(count, 2);
}

// One replica and a log that the test writes.
class LongCommandTest : public testing::Test {
 protected:
  void Append(const Words& words, ItemKind kind = ItemKind::kWrite) {
    BatchBuilder batch;
    Add(&batch, words, kind);
    std::string data;
    BeginEntry(1000, 7, &data, {}, version_);
    const uint64_t index = log_.size() + 1;
    data += EncodeBatch({1, 1, index, 0, index, 1}, batch.Take());
    log_.push_back({1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(data)});
    replica_.Receive(1);
  }
  void Exec(const std::vector<Words>& commands) {
    Append(Transaction(commands), ItemKind::kTransaction);
  }
  void Decide(RunId run, std::string_view error) {
    Append({EncodeVerdict({run, std::string(error)})}, ItemKind::kVerdict);
  }
  static RunId Part(uint64_t entry, uint64_t part) { return {entry, (part << kPartShift) - 1}; }
  // False: the replica waits for a verdict, or has abandoned an entry.
  bool ApplyAll() {
    for (int step = 0; step < 2000 && replica_.shown() < log_.size(); ++step) replica_.Step();
    return replica_.shown() == log_.size();
  }
  void StepUntilShown() {
    for (int step = 0; step < 2000 && !replica_.scripts.running(); ++step) replica_.Step();
  }
  std::string Reply(size_t entry) const { return replica_.replies.at(entry - 1).reply.bytes; }
  bool Exists(std::string_view key) { return types::Exists(engine_.txn(), 0, key); }

  const Words endless_ = {"EVAL", "while true do redis.call('SCAN', 0) end", "0"};
  uint8_t version_ = engine::kStoppableCommands;
  std::vector<raft::Entry> log_;
  testing_support::MemoryEngine engine_;
  SteppedClock clock_;
  ScriptReplica replica_{1, &engine_, &clock_, &log_, 1};
};

// Pins state machine 11: the numbers of runs, which of them are long, the replies and the digest.
TEST_F(LongCommandTest, AKnownLogWithVerdictsHasKnownResults) {
  Append(FillList());
  Exec({FillList(kShort), Sort("short", kShort), Sort("short", kShort)});
  Append(Sort("aborted"));
  Append(Sort("committed"));
  Exec({{"SET", "a", "1"}, Sort("b"), endless_, Sort("c")});
  Exec({{"SET", "d", "1"}, Sort("e"), endless_, Sort("f")});
  ASSERT_FALSE(ApplyAll());
  EXPECT_EQ(replica_.shown(), 2u);
  Decide(Part(3, 1), "ERR killed");
  Decide(Part(3, 1), "");
  Decide(Part(4, 1), "");
  for (const uint64_t entry : {5, 6}) {
    Decide(Part(entry, 1), "");
    Decide({entry, 0}, "ERR killed");
    Decide(Part(entry, 2), entry == 5 ? "ERR killed" : "");
  }
  ASSERT_TRUE(ApplyAll());
  EXPECT_EQ(Reply(2), "*3\r\n:400\r\n:2\r\n:2\r\n");
  EXPECT_EQ(Reply(3), "-ERR killed\r\n");
  EXPECT_EQ(Reply(4), ":2\r\n");
  EXPECT_EQ(Reply(5), "-EXECABORT Transaction discarded because of: ERR killed\r\n");
  EXPECT_EQ(Reply(6), "*4\r\n+OK\r\n:2\r\n-ERR killed\r\n:2\r\n");
  for (const char* key : {"aborted", "a", "b", "c"}) EXPECT_FALSE(Exists(key)) << key;
  EXPECT_EQ(engine_.txn().digest().value(), 798212542398780293u);
}

TEST_F(LongCommandTest, ACommandOfVersion10AwaitsNoVerdict) {
  version_ = engine::kBoundedWork;
  Append(FillList());
  Append(Sort("a"));
  Exec({Sort("b")});
  EXPECT_TRUE(ApplyAll());
}

TEST_F(LongCommandTest, ABulkWriteOfNamedKeysAwaitsNoVerdict) {
  Words words = {"MSET"};
  std::vector<Words> commands;
  for (int i = 0; i < 10'000; ++i) {
    words.insert(words.end(), {std::to_string(i), "v"});
    if (i < kLong) commands.push_back({"INCR", "n" + std::to_string(i)});
  }
  Append(words);
  Exec(commands);
  EXPECT_TRUE(ApplyAll());
}

TEST_F(LongCommandTest, ShortScriptsMakeTheirTransactionLong) {
  Exec(std::vector<Words>(30, {"EVAL", "redis.call('INCR', 'n') for i = 1, 1e6 do end", "0"}));
  StepUntilShown();
  Decide(Part(1, 1), "ERR killed");
  ASSERT_TRUE(ApplyAll());
  EXPECT_TRUE(Reply(1).starts_with("-EXECABORT"));
  EXPECT_FALSE(Exists("n"));
}

TEST_F(LongCommandTest, TheSecondKilledScriptStopsItsTransaction) {
  Exec({{"SET", "a", "1"}, endless_, endless_, endless_});
  Decide({1, 0}, kScriptKilledError);
  Decide({1, 1}, ScriptTimeoutError(5));
  ASSERT_TRUE(ApplyAll());
  EXPECT_TRUE(Reply(1).starts_with("-EXECABORT"));
  EXPECT_FALSE(Exists("a"));
}

TEST_F(LongCommandTest, ALibraryOfAnAbortedTransactionIsNotUsedAgain) {
  const auto load = [](const std::string& result) -> Words {
    return {"FUNCTION", "LOAD",
            "#!lua name=l\nredis.register_function('f', function() return " + result + " end)"};
  };
  const Words call = {"FCALL", "f", "0"};
  BatchBuilder batch;
  Add(&batch, FillList());
  Add(&batch, Transaction({load("1"), call, Sort("a")}), ItemKind::kTransaction);
  Add(&batch, load("2"));
  Add(&batch, call);
  std::string data;
  BeginEntry(1000, 7, &data, {}, version_);
  data += EncodeBatch({1, 1, 1, 0, 1, 4}, batch.Take());
  log_.push_back({1, 1, raft::EntryType::kNormal, std::make_shared<const std::string>(data)});
  replica_.Receive(1);
  ASSERT_FALSE(ApplyAll());
  Decide(Part(1, 2), "ERR killed");
  ASSERT_TRUE(ApplyAll());
  EXPECT_TRUE(Reply(1).ends_with(":2\r\n")) << Reply(1);
}

TEST_F(LongCommandTest, TheTimeoutProposesToAbortALongCommand) {
  Append(FillList(2 * kLong));
  Append(Sort("a", 2 * kLong));
  StepUntilShown();
  ASSERT_TRUE(replica_.scripts.running());
  EXPECT_EQ(replica_.scripts.running()->name, "sort");
  EXPECT_FALSE(replica_.scripts.Poll({1000}, 1));
  clock_.ns += 1'000'000'000;
  EXPECT_EQ(replica_.scripts.Poll({1000}, 1),
            VerdictBatch(EncodeVerdict({Part(2, 1), ScriptTimeoutError(1000)})));
}

TEST_F(LongCommandTest, WorkThatCannotBeAbortedIsShownAndAbandonedAfterASecond) {
  version_ = engine::kBoundedWork;
  Append(FillList(2 * kLong));
  ASSERT_TRUE(ApplyAll());
  Append(Sort("a", 2 * kLong));
  replica_.Step();
  EXPECT_FALSE(replica_.scripts.running());
  clock_.ns += kScriptAlarmNs;
  std::optional<KillOutcome> outcome;
  ASSERT_TRUE(replica_.scripts.Kill(INT64_MAX, [&](KillOutcome result) { outcome = result; }));
  replica_.scripts.Poll({}, 1);
  EXPECT_EQ(outcome, KillOutcome::kUnstoppable);
  replica_.scripts.Abandon();
  clock_.ns += kScriptAlarmNs;
  replica_.Leave();
  EXPECT_EQ(replica_.shown(), 1u);
  EXPECT_FALSE(Exists("a"));
}

}  // namespace
}  // namespace metastore::replica
