// On cold data, apply needs few rounds of reads and computes what it does on warm data.
#include "replica/prefetch/prefetcher.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <future>
#include <string>
#include <utility>
#include <vector>

#include "base/dry_run.h"
#include "commands/core/command_table.h"
#include "engine/reads/disk_wait.h"
#include "engine/reads/dry_runner.h"
#include "tests/support/cold_node.h"
#include "types/core/keyspace_rows.h"

namespace metastore::test {
namespace {

using Command = ColdNode::Command;
using engine::DryRunner;

constexpr int kElements = 2000;
constexpr int kNamed = 200;

// Long and hard to compress, so that few elements share a block.
std::string Name(int i) {
  std::string name = std::to_string(i) + ":";
  for (Random random(static_cast<uint64_t>(i)); name.size() < 300;)
    name += std::to_string(random.Next());
  return name;
}
std::string Key(int i) { return "doc:" + std::to_string(i); }
std::string MetaKey(int i) {
  std::string key;
  types::AppendMetaKey(0, Key(i), &key);
  return key;
}

// Appends the words for every tenth element.
Command Wide(Command command, const std::function<Command(int)>& words) {
  for (int i = 0; i < kElements; i += kElements / kNamed) {
    for (std::string& word : words(i)) command.push_back(std::move(word));
  }
  return command;
}
Command Names(int i) { return {Name(i)}; }
Command Keys(int i) { return {Key(i)}; }

class ColdApplyTest : public testing::Test {
 protected:
  void Both(const std::vector<Command>& commands) {
    ASSERT_EQ(cold_.Apply(ColdNode::Batch(commands)), warm_.Apply(ColdNode::Batch(commands)));
  }
  void Fill(const std::function<Command(int)>& command) {
    std::vector<Command> commands;
    commands.reserve(kElements);
    for (int i = 0; i < kElements; ++i) commands.push_back(command(i));
    Both(commands);
  }
  void FillDocuments() {
    Fill([](int i) -> Command { return {"HSET", Key(i), "tag", Name(i), "n", std::to_string(i)}; });
  }
  static Command CreateIndex() {
    return {"FT.CREATE", "index", "PREFIX", "1", "doc:", "SCHEMA", "tag", "TAG", "n", "NUMERIC"};
  }

  void ExpectFewRounds(const std::string& name, const replica::BatchBuilder& batch) {
    SCOPED_TRACE(name);
    const ColdNode::Outcome outcome = cold_.ApplyCold(batch);
    EXPECT_TRUE(outcome.replies == warm_.Apply(batch));
    EXPECT_FALSE(outcome.replies.starts_with('-')) << outcome.replies;
    EXPECT_EQ(cold_.engine().txn().digest().value(), warm_.engine().txn().digest().value());
    EXPECT_GT(outcome.reads, 60u);
    EXPECT_LT(outcome.rounds, 25 + outcome.reads / 16) << outcome.reads << " reads";
  }
  void ExpectFewRounds(const Command& command) {
    ExpectFewRounds(command[0], ColdNode::Batch({command}));
  }

  ColdNode cold_, warm_;
};

TEST_F(ColdApplyTest, Hashes) {
  Fill([](int i) -> Command { return {"HSET", "h", Name(i), "v"}; });
  Fill([](int i) -> Command { return {"HSET", "large", Key(i), Name(i) + Name(-i) + Name(~i)}; });
  ExpectFewRounds(Wide({"HMGET", "h"}, Names));
  ExpectFewRounds(Wide({"HMGET", "large"}, Keys));
  ExpectFewRounds({"HGETALL", "h"});
  ExpectFewRounds({"COPY", "h", "copy"});
  ExpectFewRounds(Wide({"HSET", "h"}, [](int i) -> Command { return {Name(i), "new"}; }));
  ExpectFewRounds(Wide({"HDEL", "h"}, Names));
}

TEST_F(ColdApplyTest, SetsSortedSetsAndLists) {
  Fill([](int i) -> Command { return {"SADD", "s", Name(i)}; });
  Fill([](int i) -> Command { return {"ZADD", "z", std::to_string(i), Name(i)}; });
  Fill([](int i) -> Command { return {"RPUSH", "l", Name(i)}; });
  ExpectFewRounds({"SUNIONSTORE", "union", "s"});
  ExpectFewRounds({"SPOP", "s", "200"});
  ExpectFewRounds(Wide({"ZADD", "z"}, [](int i) -> Command {
    return {std::to_string(i + 5), Name(i)};
  }));
  ExpectFewRounds(Wide({"ZREM", "z"}, Names));
  ExpectFewRounds({"ZPOPMAX", "z", "900"});
  ExpectFewRounds({"LREM", "l", "0", Name(kElements - 1)});
}

TEST_F(ColdApplyTest, BloomFilters) {
  Both({Wide({"BF.INSERT", "f", "CAPACITY", "5000000", "ITEMS"}, Names)});
  ExpectFewRounds(Wide({"BF.MEXISTS", "f"}, Names));
  ExpectFewRounds(Wide({"BF.MADD", "f"}, Keys));
}

TEST_F(ColdApplyTest, PipelinesTransactionsAndScripts) {
  FillDocuments();
  ExpectFewRounds(Wide({"EXISTS"}, Keys));
  // Each takes other keys, because those that were just written share their blocks.
  const auto increments = [](int first) {
    std::vector<Command> commands;
    for (int i = first; i < kElements; i += 10) commands.push_back({"HINCRBY", Key(i), "n", "1"});
    return ColdNode::Batch(commands);
  };
  ExpectFewRounds("pipeline", increments(0));
  replica::BatchBuilder inner = increments(1), transaction;
  transaction.AddTransaction(2, {}, &inner);
  ExpectFewRounds("transaction", transaction);
  ExpectFewRounds(
      {"EVAL", "for i = 2, 1999, 10 do redis.call('HSET', 'doc:' .. i, 'n', 0) end", "0"});
}

TEST_F(ColdApplyTest, AScriptThatFailsOnAnAbsentKey) {
  FillDocuments();
  ExpectFewRounds({"EVAL",
                   "local n = 0 for i = 0, 1999, 10 do "
                   "n = n + #redis.call('HGET', 'doc:' .. i, 'tag') end return n",
                   "0"});
}

TEST_F(ColdApplyTest, PopsOfLargeElementsAndPopsInATransaction) {
  Fill([](int i) -> Command { return {"RPUSH", "large", Name(i) + Name(-i) + Name(~i)}; });
  Fill([](int i) -> Command { return {"RPUSH", Key(i % 100), Name(i), Name(-i), Name(~i)}; });
  ExpectFewRounds("moves", ColdNode::Batch(std::vector<Command>(
                               1000, {"LMOVE", "large", "to", "LEFT", "RIGHT"})));
  std::vector<Command> pops;
  pops.reserve(100);
  for (int i = 0; i < 100; ++i) pops.push_back({"LPOP", Key(i)});
  replica::BatchBuilder inner = ColdNode::Batch(pops), transaction;
  transaction.AddTransaction(2, {}, &inner);
  ExpectFewRounds("transaction", transaction);
}

TEST_F(ColdApplyTest, IndexUpkeepAndExpiry) {
  Both({CreateIndex()});
  FillDocuments();
  ExpectFewRounds({"FT.SEARCH", "index", "@n:[0 300]", "LIMIT", "0", "300"});
  ExpectFewRounds(Wide({"DEL"}, Keys));
  const std::string deadline = std::to_string(cold_.now_ms + 1);
  Fill([&](int i) -> Command { return {"PEXPIREAT", Key(i), deadline}; });
  warm_.now_ms = cold_.now_ms += 2;
  const Command due = Wide({}, [&](int i) -> Command { return {MetaKey(i + 1), deadline}; });
  replica::BatchBuilder expiry;
  expiry.Add(replica::ItemKind::kExpire, 2, 0,
             std::vector<std::string_view>(due.begin(), due.end()));
  ExpectFewRounds("expiry", expiry);
  EXPECT_EQ(cold_.engine().txn().Counts(0).keys, kElements - 2 * kNamed);
}

TEST_F(ColdApplyTest, WarmDataNeedsNoRead) {
  FillDocuments();
  EXPECT_EQ(cold_.ApplyCold(ColdNode::Batch({Wide({"DEL"}, Keys)}), /*chill=*/false).reads, 0u);
}

TEST_F(ColdApplyTest, RunsAheadOfApplyFollowTheDepthOfTheData) {
  constexpr int kCommands = 10, kEntries = 40;
  Fill([](int i) -> Command { return {"SET", Key(i), std::string(4000, 'v')}; });
  Fill([](int i) -> Command { return {"HSET", "h", Name(i), Name(-i)}; });
  ASSERT_TRUE(cold_.engine().Flush().ok());
  cold_.engine().DropCaches();
  replica::Prefetcher prefetcher(&cold_.engine(), 1, server::FindCommandSpec);
  int next = 0;
  const auto own_reads = [&](bool is_deep) {
    uint64_t reads = 0;
    for (int entry = 0; entry < kEntries; ++entry) {
      std::vector<Command> commands;
      for (int i = 0; i < kCommands; ++i, ++next) {
        commands.push_back({"APPEND", Key(next), "x"});
        if (is_deep) commands.push_back({"HDEL", "h", Name(next)});
      }
      reads += cold_.ApplyAnnounced(ColdNode::Batch(commands), &prefetcher);
    }
    return reads;
  };
  EXPECT_LT(own_reads(/*is_deep=*/false), uint64_t{kEntries});
  EXPECT_LT(own_reads(/*is_deep=*/true), uint64_t{kEntries});
  EXPECT_GT(prefetcher.reads(), uint64_t{kCommands} * kEntries);
}

class DryRunnerTest : public ColdApplyTest {
 protected:
  ~DryRunnerTest() override { engine::PretendSlowDisk(0); }
  std::shared_ptr<DryRunner::Run> Start(DryRunner::Work work) {
    return runner_.Start([this] { return cold_.engine().NewView(0); }, std::move(work));
  }

  DryRunner runner_;
};

TEST_F(DryRunnerTest, LoadsStayWithinAQuarterOfTheCache) {
  FillDocuments();
  ASSERT_TRUE(cold_.engine().Flush().ok());
  cold_.engine().DropCaches();
  engine::PretendSlowDisk(1'000'000'000);
  runner_.SetCacheBytes(1 << 20);
  const auto run = Start([](const engine::View& view, const auto& /*poll*/) {
    std::string value;
    for (int i = 0; i < kElements; ++i) view.Get(engine::Family::kMeta, MetaKey(i), &value);
  });
  run->ended.wait();
  EXPECT_EQ(run->loaded_bytes, 256u << 10);
}

TEST_F(DryRunnerTest, ARunOfKnownDepthSkipsThePassThatWouldFindNothing) {
  FillDocuments();
  ASSERT_TRUE(cold_.engine().Flush().ok());
  engine::PretendSlowDisk(1'000'000'000);
  for (const size_t max_passes : {DryRunner::kMaxPasses, size_t{1}}) {
    cold_.engine().DropCaches();
    int passes = 0;
    const auto work = [&passes](const engine::View& view, const auto& /*poll*/) {
      std::string value;
      view.Get(engine::Family::kMeta, MetaKey(0), &value);
      ++passes;
    };
    const auto run = runner_.Start([this] { return cold_.engine().NewView(0); }, work, max_passes);
    run->ended.wait();
    EXPECT_EQ(run->depth, 1u);
    EXPECT_EQ(passes, max_passes == 1 ? 1 : 2);
  }
}

TEST_F(DryRunnerTest, EndlessWorkAndFailedChecksEndOnlyTheRun) {
  Start([](const engine::View& /*view*/, const auto& poll) {
    for (;;) poll();
  })->ended.wait();
  std::atomic<bool> continued = false;
  Start([&](const engine::View& /*view*/, const auto& /*poll*/) {
    UnlessMissed([] { CHECK(false); });
    continued = true;
  })->ended.wait();
  EXPECT_TRUE(continued);
}

TEST_F(DryRunnerTest, HungRunsAreNotAwaitedForeverAndTheirNumberIsLimited) {
  std::promise<void> release;
  const auto hang = [released = release.get_future().share()](const auto&...) { released.wait(); };
  std::shared_ptr<DryRunner::Run> run;
  for (size_t i = 0; i < DryRunner::kMaxRuns; ++i) run = Start(hang);
  EXPECT_EQ(Start(hang), nullptr);
  while (run->AwaitBriefly()) {
  }
  EXPECT_FALSE(run->done());
  release.set_value();
}

TEST(DryRunCreditTest, AFutileRunIsPaidForByFourTimesAsMuchWaiting) {
  engine::DryRunCredit credit;
  credit.Add(-1000);
  credit.OnSlowRead(4000);
  EXPECT_FALSE(credit.left());
  credit.OnSlowRead(4);
  EXPECT_TRUE(credit.left());
}

}  // namespace
}  // namespace metastore::test
