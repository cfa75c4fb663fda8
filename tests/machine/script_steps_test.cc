// What scripts are charged for commands that do much work and reply little.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "commands/core/command_table.h"
#include "commands/scripting.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::replica {
namespace {

class ScriptStepsTest : public testing::Test {
 protected:
  static constexpr int64_t kNowMs = 1'700'000'000'000;
  static constexpr uint64_t kCount = 2000;

  // Runs `body` for each i from 1 to `count` in an entry of its own, and returns the steps.
  uint64_t Run(const std::string& body, uint64_t count = 1,
               uint8_t version = engine::kMachineVersion) {
    engine::Txn& txn = engine_->txn();
    txn.BeginEntry(txn.entry_index() + 1, kNowMs, /*seed=*/1);
    txn.set_machine_version(version);
    commands::WriteContext context(txn, 0);
    return Eval(context, "for i = 1, " + std::to_string(count) + " do " + body + " end");
  }

  template <class Context>
  uint64_t Eval(Context& context, std::string_view source) {
    std::string out;
    resp::Writer reply(&out, 2);
    const std::string_view args[] = {"0"};
    EXPECT_TRUE(scripting_.Eval(context, types::ScriptIdOf(source), &source, args, reply).ok());
    EXPECT_FALSE(out.starts_with('-')) << out;
    return scripting_.steps();
  }

  // How many more steps the call takes than under state machine 9.
  uint64_t Surcharge(const std::string& arguments) {
    const std::string call = "redis.call(" + arguments + ")";
    const uint64_t released = Run(call, 1, engine::kCoordination);
    return Run(call) - released;
  }

  const engine::ScratchDirectory directory_;
  const std::unique_ptr<engine::Engine> engine_ =
      std::move(*engine::Engine::Open({.directory = directory_.path()}));
  commands::Scripting scripting_{server::FindCommandSpec};
};

TEST_F(ScriptStepsTest, AScanPaysForTheKeysThatItsScriptDeletedHoweverEntriesShareCommits) {
  const std::string script =
      "for k = 1, 2000 do redis.call('DEL', k) end for k = 1, 10 do redis.call('SCAN', 0) end";
  const auto steps = [&](uint8_t version, bool commits) {
    Run("redis.call('SET', i, 'v') redis.call('SET', -i, 'v')", kCount);
    Run("redis.call('DEL', -i)", kCount);
    EXPECT_TRUE(!commits || engine_->Commit());
    return Run(script, 1, version);
  };
  const uint64_t released = steps(engine::kCoordination, false);
  EXPECT_EQ(steps(engine::kBoundedWork, false), released + 10 * kCount);
  EXPECT_EQ(steps(engine::kBoundedWork, true), released + 10 * kCount);
}

TEST_F(ScriptStepsTest, OnlyAScriptOutsideTheLogPaysForTombstones) {
  Run("redis.call('SET', 'kept', 'v')");
  const std::string keys = "redis.call('KEYS', 'none*')";
  const uint64_t before = Run(keys);
  for (const char* body : {"redis.call('SET', i, 'v')", "redis.call('DEL', i)"}) {
    Run(body, kCount);
    ASSERT_TRUE(engine_->Commit());
  }
  EXPECT_EQ(Run(keys), before);
  const std::unique_ptr<engine::View> view = engine_->NewView(kNowMs);
  commands::ReadContext context(*view, 0, /*seed=*/0);
  EXPECT_GE(Eval(context, keys), kCount);
}

TEST_F(ScriptStepsTest, CommandsPayForElementsPatternsAndHyperLogLogs) {
  Run("redis.call('RPUSH', 'list', i) redis.call('SADD', 'set', 'm' .. i) "
      "redis.call('GEOADD', 'places', i / 1e4, 0, i) redis.call('PFADD', 'dense', i, -i)",
      kCount);
  Run("redis.call('SET', string.rep('a', 400), 'v')");
  EXPECT_GE(Surcharge("'LPOS', 'list', 'none'"), kCount * 3 / 4);
  EXPECT_GE(Surcharge("'SINTERCARD', 2, 'set', 'set'"), kCount * 3 / 4);
  EXPECT_GE(Surcharge("'SORT', 'list', 'LIMIT', 0, 1"), 12 * kCount);
  EXPECT_GE(
      Surcharge("'GEOSEARCH', 'places', 'FROMLONLAT', 0, 0, 'BYRADIUS', 99, 'km', 'COUNT', 1"),
      8 * kCount);
  EXPECT_GE(Surcharge("'KEYS', '*' .. string.rep('a', 200) .. 'b*'"), 200u * 200 / 4);
  EXPECT_GE(Surcharge("'SCAN', 0, 'MATCH', '*' .. string.rep('a', 200) .. 'b*'"), 200u * 200 / 4);
  EXPECT_EQ(Surcharge("'PFCOUNT', 'dense', 'dense'"), 900u);
  EXPECT_EQ(Surcharge("'PFMERGE', 'dense', 'dense'"), 900u);
}

TEST_F(ScriptStepsTest, CallsThatAreCheapInRedisCostWhatTheyDid) {
  Run("redis.call('SET', i, 'v') redis.call('ZADD', 'zset', i, i) redis.call('PFADD', 'dense', i, "
      "-i)",
      kCount);
  for (const char* arguments :
       {"'GET', 1", "'SCAN', 0", "'KEYS', 'none*'", "'PFCOUNT', 'dense'", "'ZSCORE', 'zset', 7"}) {
    EXPECT_EQ(Surcharge(arguments), 0u) << arguments;
  }
  // It reads less since state machine 14.
  EXPECT_LT(static_cast<int64_t>(Surcharge("'RANDOMKEY'")), 0);
}

}  // namespace
}  // namespace metastore::replica
