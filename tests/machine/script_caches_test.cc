// What a node caches about scripts saves reads and compilations, and changes no result.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "base/random.h"
#include "commands/core/command_table.h"
#include "engine/core/save_point.h"
#include "machine/state_machine.h"
#include "script/heap_loan.h"
#include "script/pinned_program.h"
#include "tests/support/command_harness.h"
#include "tests/support/memory_engine.h"

namespace metastore::test {
namespace {

using script::CompiledCache;

std::string Numbered(uint64_t number) { return "return " + std::to_string(number); }

// Statements that make an image large enough to be pinned.
std::string Padding() {
  std::string text = "local pad = {}\n";
  for (int i = 0; i < 400; ++i) text += "pad[1] = function() " + Numbered(i) + " end\n";
  return text;
}

raft::Entry EntryOf(uint64_t index, const std::vector<std::vector<std::string_view>>& commands) {
  std::string data;
  replica::BeginEntry(1000, 7, &data);
  replica::BatchBuilder builder;
  for (const auto& command : commands) builder.Add(replica::ItemKind::kWrite, 2, 0, command);
  const auto count = static_cast<uint32_t>(commands.size());
  data += replica::EncodeBatch({3, 1, index, 0, index, count}, builder.Take());
  return {1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))};
}

class ScriptCachesTest : public CommandTest {
 protected:
  ~ScriptCachesTest() override { CompiledCache::SetCapacity(script::kMaxCompiledBytes); }

  void LoadCounter(const std::string& start) {
    ASSERT_EQ(Run({"FUNCTION", "LOAD", "REPLACE",
                   "#!lua name=lib\n" + Padding() + "local n = " + start +
                       " redis.register_function('count', function() n = n + #pad return n end)"}),
              Bulk("lib"));
  }
  static bool IsPinned() {
    return CompiledCache::TotalBytes() > script::PinnedProgram::BytesFor(0);
  }

  static constexpr int kRunsToPin = 1500;
};

TEST_F(ScriptCachesTest, ANewScriptReadsOneRowAndIsNotCachedUntilItIsRunAgain) {
  for (size_t i = 0; i < types::kMaxEvaluatedScripts; ++i) Run({"EVAL", Numbered(i), "0"});
  txn_.TakeReads();
  for (int i = 1000; i < 1010; ++i) EXPECT_EQ(Run({"EVAL", Numbered(i), "0"}), Int(i));
  EXPECT_EQ(txn_.TakeReads(), 10U);
  EXPECT_EQ(CompiledCache::TotalBytes(), 0U);

  const std::string sha = types::ToHex(types::ScriptIdOf(Numbered(1000)));
  EXPECT_EQ(Run({"EVALSHA", sha, "0"}), Int(1000));
  EXPECT_EQ(txn_.TakeReads(), 2U) << "the source is read in order to compile it";
  EXPECT_EQ(Run({"EVALSHA", sha, "0"}), Int(1000));
  EXPECT_EQ(txn_.TakeReads(), 1U);
}

TEST_F(ScriptCachesTest, ALibraryIsReadOnceAndPinnedUntilItIsReplaced) {
  LoadCounter("10");
  EXPECT_EQ(Run({"FCALL", "count", "0"}), Int(11));
  EXPECT_FALSE(IsPinned());
  txn_.TakeReads();
  for (int i = 0; i < kRunsToPin; ++i) ASSERT_EQ(Run({"FCALL", "count", "0"}), Int(11));
  EXPECT_EQ(txn_.TakeReads(), uint64_t{kRunsToPin}) << "only the function's own row";
  EXPECT_TRUE(IsPinned());
  LoadCounter("20");
  EXPECT_EQ(Run({"FCALL", "count", "0"}), Int(21));
}

TEST_F(ScriptCachesTest, APinnedScriptIsRolledBackAtItsLimit) {
  const std::string source =
      "#!lua\n" + Padding() + "local n = redis.call('INCR', 'n') while ARGV[1] do end return n";
  for (int i = 1; i <= kRunsToPin; ++i) ASSERT_EQ(Run({"EVAL", source, "0"}), Int(i));
  EXPECT_TRUE(IsPinned());
  scripting_.set_limits({.steps = 10'000});
  EXPECT_EQ(Run({"EVAL", source, "0", "spin"}),
            Error(script::StepLimitError(10'000) + "; script " +
                  types::ToHex(types::ScriptIdOf(source)) + " had no effect"));
  EXPECT_EQ(Run({"EVAL", source, "0"}), Int(kRunsToPin + 1));
}

TEST_F(ScriptCachesTest, PinningChargesNothingToTheCommandThatCausesIt) {
  LoadCounter("10");
  ASSERT_EQ(Run({"FCALL", "count", "0"}), Int(11));
  for (int i = 0; i < kRunsToPin && !IsPinned(); ++i) {
    const MemoryBudget budget(1);
    const script::HeapLoan loan;
    // The library is found, and in the end pinned, before its run meets the limit.
    try {
      RunRaw({"FCALL", "count", "0"});
    } catch (const unwind::MemoryExceeded&) {
      EXPECT_TRUE(budget.exceeded());
    }
  }
  EXPECT_TRUE(IsPinned());
}

TEST_F(ScriptCachesTest, NothingIsPinnedThatWouldFillTheCache) {
  CompiledCache::SetCapacity(4 << 20);
  LoadCounter("10");
  for (int i = 0; i < kRunsToPin; ++i) ASSERT_EQ(Run({"FCALL", "count", "0"}), Int(11));
  EXPECT_FALSE(IsPinned());
}

// State machine 9 reads the order from the rows each time.
TEST(ScriptOrderTest, TheCachedOrderDeletesWhatTheRowsWouldAfterLoadsFlushesAndRollbacks) {
  const auto state_after = [](uint8_t version) {
    MemoryTxn txn;
    txn.set_machine_version(version);
    uint64_t oldest = 0;
    Random random(1);
    const auto change = [&](int step) {
      const std::string source = Numbered(random.Next() % 2000);
      const types::ScriptId id = types::ScriptIdOf(source);
      if (step == 1000) {
        types::FlushScripts(txn);
      } else if (random.Next() % 8 == 0) {
        types::StoreLoadedScript(txn, id, source);
      } else if (!types::ScriptExists(txn, id)) {
        // The older version does not restore the hint.
        if (version < engine::kBoundedWork) oldest = 0;
        types::StoreEvaluatedScript(txn, id, source, &oldest);
      }
    };
    std::vector<std::string> states;
    for (int step = 0; step < 2500; ++step) {
      txn.NextEntry(1000);
      change(step);
      if (step % 100 != 99) continue;
      {
        const engine::SavePoint rolled_back(&txn);
        for (int i = 1; i <= 5; ++i) change(step + i);
      }
      states.push_back(txn.Dump());
    }
    return states;
  };
  EXPECT_TRUE(state_after(engine::kBoundedWork) == state_after(engine::kCoordination));
}

TEST(ScriptOrderTest, ASnapshotReplacesTheCachedOrder) {
  const auto eval = [](replica::StateMachine& machine, uint64_t index) {
    std::vector<replica::LaneReply> replies;
    machine.Apply(EntryOf(index, {{"EVAL", Numbered(index), "0"}}), &replies);
    machine.Commit();
  };
  testing_support::MemoryEngine leader_engine, follower_engine;
  replica::StateMachine leader(&leader_engine, 1, 1, server::FindCommandSpec);
  replica::StateMachine follower(&follower_engine, 2, 1, server::FindCommandSpec);
  eval(follower, 1);
  uint64_t index = 1;
  while (index <= types::kMaxEvaluatedScripts) eval(leader, index++);
  follower_engine.Replace(leader_engine.tables());
  follower.Reload();
  eval(leader, index);
  eval(follower, index);
  EXPECT_FALSE(types::ScriptExists(leader_engine.txn(), types::ScriptIdOf(Numbered(1))));
  EXPECT_TRUE(types::ScriptExists(leader_engine.txn(), types::ScriptIdOf(Numbered(2))));
  EXPECT_TRUE(leader_engine.tables() == follower_engine.tables());
}

}  // namespace
}  // namespace metastore::test
