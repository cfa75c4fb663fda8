// The logical size, the census, the usage table, the choice of victims and declared options.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "engine/core/cluster_settings.h"
#include "engine/core/metered_view.h"
#include "features/eviction/limit.h"
#include "features/eviction/node_state.h"
#include "features/eviction/victims.h"
#include "machine/proposal.h"
#include "machine/settings_item.h"
#include "replica/failover.h"
#include "server/dispatch/write_gate.h"
#include "tests/support/backlog.h"
#include "tests/support/command_harness.h"
#include "tests/support/scratch.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"
#include "types/legacy/conversion.h"
#include "types/string_value.h"
#include "types/tree/whole_trees.h"

namespace metastore::eviction {
namespace {

using replica::SettingsAction;
using std::to_string;
using types::Use;
using Strings = std::vector<std::string>;

class EvictionTest : public test::CommandTest {
 protected:
  resp::Value Call(const Strings& words) {
    uses_.Begin((clock_ms_ += 20) * 1'000'000);
    const types::UseRecorder::Scope scope(&uses_, true);
    resp::Value reply = Run(words);
    uses_.Flush();
    return reply;
  }
  void Configure(const engine::SettingValues& values, SettingsAction action = SettingsAction::kSet,
                 raft::NodeId node = 0) {
    const std::string batch = SettingsBatch(action, node, values);
    std::string_view rest = batch;
    replica::Item item;
    CHECK_OK(TakeItem(&rest, &item));
    CHECK_OK(replica::CheckSettingsItem(item.args));
    CHECK_OK(replica::ApplySettingsItem(txn_, item.args, nullptr));
    state_.Publish(txn_, true);
  }
  void Limit(const std::string& policy, int64_t percent) {
    Configure({{"maxmemory-policy", policy}, {"maxmemory", to_string(Size() * percent / 100)}});
  }
  int64_t Size() const { return types::LogicalBytes(txn_); }
  int64_t limit() const { return engine::SettingsOf(txn_).maxmemory_bytes; }
  uint64_t Apply(const Strings& args) {
    const std::vector<std::string_view> views(args.begin(), args.end());
    CHECK_OK(CheckEvictItem(views));
    return ApplyEvictItem(txn_, views);
  }
  void EvictAll(VictimPool* pool) {
    for (int round = 0; round < 1000 && Size() > limit(); ++round)
      Apply(pool->Choose(txn_, Size(), false, clock_ms_ += 20));
  }
  int Survivors(const std::string& prefix, int count) const {
    int found = 0;
    for (int i = 0; i < count; ++i) found += types::Exists(txn_, 0, prefix + to_string(i));
    return found;
  }
  void ForKeys(const std::string& command, const std::string& prefix, int count,
               const Strings& rest = {}) {
    for (int i = 0; i < count; ++i) {
      Strings words = {command, prefix + to_string(i)};
      words.insert(words.end(), rest.begin(), rest.end());
      Call(words);
    }
  }

  // Walks all rows instead of trusting any stored weight.
  int64_t Recount() const {
    int64_t bytes = 0;
    types::Scan(txn_, 0, 0, UINT64_MAX, [&](std::string_view key, types::Header header) {
      const types::Record record = *types::Peek(txn_, 0, key);
      header.tree_bytes = 0;
      if (const uint64_t id = record.collection_id();
          id != 0 && header.type != types::Type::kString) {
        CHECK_OK(CheckTrees(txn_, id, TreesOf(header.type), header.type != types::Type::kList));
        const types::Tree tree(txn_, id, TreesOf(header.type)[header.type == types::Type::kZset]);
        for (auto row = tree.At(0); row.Valid(); row.Next()) {
          header.tree_bytes += engine::Page::kRowWeight + row.key().size() + row.value().size();
        }
      }
      bytes += types::LogicalBytes(key, header, record.payload());
    });
    return bytes;
  }
  void RandomWrites(int count) {
    for (int i = 0; i < count; ++i) {
      const std::string n = to_string(random_.Uniform(200)), k = to_string(random_.Uniform(2));
      const std::string value(random_.Uniform(700), 'v'), name = std::string(400, 'n') + n;
      const Strings growing[] = {{"RPUSH", "l" + k, value, n},
                                 {"HSET", "h" + k, name, value},
                                 {"SADD", "s" + k, name},
                                 {"ZADD", "z" + k, to_string(i), name},
                                 {"XADD", "x" + k, "*", "f", value},
                                 {"SETRANGE", "r" + k, n + "00", value},
                                 {"LSET", "l" + k, "3", value}};
      const Strings shrinking[] = {{"LTRIM", "l" + k, "5", "-9"},
                                   {"HDEL", "h" + k, name},
                                   {"SPOP", "s" + k, "5"},
                                   {"ZREMRANGEBYRANK", "z" + k, "3", "12"},
                                   {"XTRIM", "x" + k, "MAXLEN", "20"},
                                   {"COPY", "h0", "c" + k, "REPLACE"},
                                   {"RENAME", "c" + k, "d" + n}};
      Call((random_.OneIn(10) ? shrinking : growing)[random_.Uniform(std::size(growing))]);
    }
  }

  int64_t clock_ms_ = 1'000'000;
  Random random_{1};
  NodeState state_{clock_ms_};
  types::UseRecorder uses_{&state_.usage};
  VictimPool pool_{&state_.usage, &state_.writes, 1};
};

TEST_F(EvictionTest, TheSizeFollowsEveryKindOfWrite) {
  for (int round = 0; round < 10; ++round) {
    RandomWrites(200);
    ASSERT_EQ(Size(), Recount()) << round;
  }
  Call({"FLUSHALL"});
  EXPECT_EQ(Size(), 0);
}

TEST_F(EvictionTest, TheCensusMeasuresOlderDataInBoundedStepsWhileItChanges) {
  txn_.set_machine_version(engine::kMovesScores);
  RandomWrites(300);
  ForKeys("SET", "plain", 300, {std::string(10'000, 'v')});
  for (int i = 0; i < 1500; ++i) Call({"SADD", "big0", to_string(i) + std::string(1000, 'm')});
  txn_.set_machine_version(engine::kMachineVersion);
  types::RequestConversion(txn_);
  types::BeginCensus(txn_);
  while (types::NeedsConversion(txn_)) types::ConvertSome(txn_);
  int steps = 0;
  for (; types::Census::Load(txn_).has_value(); ++steps) {
    ASSERT_LT(steps, 100);
    RandomWrites(30);
    Call({"DEL", "plain" + to_string(steps)});
    Call({"RENAME", "big" + to_string(steps), "big" + to_string(steps + 1)});
    ASSERT_LE(Size(), Recount());
    types::ContinueCensus(txn_);
  }
  EXPECT_GT(steps, 2);
  EXPECT_EQ(Size(), Recount());
}

TEST_F(EvictionTest, ALongTrimIsExactAtOnceAndReadsFewPages) {
  for (int i = 0; i < 1500; ++i) Call({"RPUSH", "l", std::string(i < 700 ? 500 : 300, 'v')});
  txn_.TakeReads();
  Call({"LTRIM", "l", "-10", "-1"});
  EXPECT_LT(txn_.TakeReads(), 600U);
  EXPECT_EQ(Size(), types::kKeyOverheadBytes + 1 + 10 * 302);
}

TEST_F(EvictionTest, RowsThatLremHidesDoNotCount) {
  for (int i = 0; i < 800; ++i) Call({"RPUSH", "l", std::string(100, 'x'), "kept"});
  Call({"LREM", "l", "0", std::string(100, 'x')});
  Call({"LTRIM", "l", "600", "-51"});
  EXPECT_EQ(Size(), types::kKeyOverheadBytes + 1 + 150 * 6);
  while (types::NeedsReclaim(txn_)) types::Reclaim(txn_);
  EXPECT_EQ(Size(), Recount());
}

TEST_F(EvictionTest, EachPolicyTakesItsOwnVictims) {
  for (const std::string scope : {"allkeys-", "volatile-"}) {
    for (const std::string order : {"lru", "lfu", "lrm", "ttl"}) {
      if (scope + order == "allkeys-ttl") continue;
      Call({"FLUSHALL"});
      const int lasting = scope == "volatile-" ? 5 : 0;
      ForKeys("SET", "lasting", lasting, {"v"});
      for (const std::string group : {"lrm", "lru", "ttl"})
        ForKeys("SET", group, 20, {"v", "EX", group == "ttl" ? "100" : "200"});
      for (const char* group : {"lru", "lrm", "ttl"}) ForKeys("GET", group, 20);
      ForKeys("SET", "lfu", 20, {"v", "EX", "200"});
      ForKeys("TTL", "lru", 20);
      Configure({{"lfu-decay-time", "0"}});
      Limit(scope + order, 85);
      EvictAll(&pool_);
      for (const std::string group : {"lru", "lfu", "lrm", "ttl"}) {
        EXPECT_EQ(Survivors(group, 20) < 20, group == order) << scope << order << " " << group;
      }
      EXPECT_EQ(Survivors("lasting", lasting), lasting);
    }
  }
}

TEST_F(EvictionTest, WritesAreRefusedOnceNoVolatileKeyIsLeft) {
  ForKeys("SET", "lasting", 100, {"v"});
  ForKeys("SET", "volatile", 5, {"v", "EX", "100"});
  Limit("volatile-random", 50);
  EXPECT_FALSE(IsOutOfMemory(txn_));
  EvictAll(&pool_);
  EXPECT_EQ(Call({"DBSIZE"}), test::Int(100));
  EXPECT_TRUE(IsOutOfMemory(txn_));
}

TEST_F(EvictionTest, ALateItemSparesWhatHasChanged) {
  Call({"SET", "k", "v", "EX", "100"});
  Limit("volatile-lru", 50);
  const Strings item = pool_.Choose(txn_, Size(), false, clock_ms_);
  const Strings insistent = pool_.Choose(txn_, Size(), true, clock_ms_);
  Limit("volatile-lru", 100);
  EXPECT_EQ(Apply(insistent), 0U);
  Limit("noeviction", 50);
  EXPECT_EQ(Apply(insistent), 0U);
  Limit("volatile-lru", 50);
  Call({"PERSIST", "k"});
  EXPECT_EQ(Apply(insistent), 0U);
  Call({"EXPIRE", "k", "100"});
  EXPECT_EQ(Apply(item), 0U);
  EXPECT_EQ(Apply(insistent), 1U);
}

TEST_F(EvictionTest, HotKeysWithOneHashTagSurviveAlthoughTheyFillWindows) {
  ForKeys("SET", "cold", 1500, {"v"});
  ForKeys("SET", "{a}", 300, {"v"});
  VictimPool pool(&state_.usage, &state_.writes, 1, /*window_keys=*/50);
  for (int i = 0; i < 10; ++i) {
    Limit("allkeys-lru", 96);
    EvictAll(&pool);
  }
  EXPECT_LT(Survivors("cold", 1500), 1000);
  EXPECT_EQ(Survivors("{a}", 300), 300);
}

TEST_F(EvictionTest, AFullTableKeepsItsSizeAndTheRecentKeys) {
  Limit("allkeys-lru", 0);
  state_.usage.SetCapacity(32 << 10);
  std::vector<uint64_t> ids(20'000);
  for (uint64_t& id : ids) {
    id = random_.Next() >> (64 - types::kUsageIdBits);
    state_.usage.Record(std::vector{Use{id, Use::kCreate}}, clock_ms_ += kUsageTickMs);
  }
  EXPECT_EQ(state_.usage.memory_bytes(), 32U << 10);
  int64_t later = std::ssize(ids);
  for (const types::Usage& usage : state_.usage.Find(ids, clock_ms_)) {
    ASSERT_LE(usage.certain_idle_ms, --later * kUsageTickMs);
    ASSERT_TRUE(usage.known || later > 300);
  }
}

TEST_F(EvictionTest, FrequenciesReachPeersAndDecay) {
  Configure({{"maxmemory-policy", "allkeys-lfu"}, {"lfu-log-factor", "0"}});
  Call({"SET", "k", "v"});
  for (int i = 0; i < 10; ++i) Call({"GET", "k"});
  UsageTable peer(0);
  EXPECT_FALSE(peer.MergeReport("torn", 0));
  ASSERT_TRUE(peer.MergeReport(state_.usage.TakeReport(), 0));
  EXPECT_EQ(peer.Find(std::vector{types::UsageId(types::MetaKey(0, "k"))}, 0)[0].frequency, 15);
  clock_ms_ += 180'000;
  EXPECT_EQ(Call({"OBJECT", "FREQ", "k"}), test::Int(12));
  EXPECT_EQ(Call({"EVAL", "return redis.call('OBJECT', 'FREQ', 'k')", "0"}), test::Int(0));
}

TEST_F(EvictionTest, FrequentKeysOutlastOthersAfterAllCountersHaveDecayed) {
  Configure({{"maxmemory-policy", "allkeys-lfu"}, {"lfu-log-factor", "0"}});
  for (int i = 0; i < 10; ++i) ForKeys("SET", "hot", 20, {"v"});
  ForKeys("SET", "new", 60, {"v"});
  clock_ms_ += 3'600'000;
  Limit("allkeys-lfu", 70);
  EvictAll(&pool_);
  EXPECT_EQ(Survivors("hot", 20), 20);
  EXPECT_LT(Survivors("new", 60), 60);
}

TEST_F(EvictionTest, IdleTimeAllowsForUsesThatWereNotRecorded) {
  Call({"SET", "k", "v"});
  clock_ms_ += 100'000;
  EXPECT_EQ(Call({"OBJECT", "IDLETIME", "k"}), test::Int(100));
  state_.usage.Record(std::vector<Use>(kMaxOptionalUsesPerSecond + 1), clock_ms_);
  ASSERT_TRUE(state_.usage.IsPaused(clock_ms_));
  clock_ms_ += 5000;
  EXPECT_EQ(Call({"OBJECT", "IDLETIME", "k"}), test::Int(4));
}

TEST_F(EvictionTest, NothingIsChosenFromAViewThatLacksTheBurstThatExceededTheLimit) {
  ForKeys("SET", "hot", 50, {"v"});
  Limit("allkeys-lfu", 400);
  ForKeys("GET", "hot", 50);
  EXPECT_EQ(pool_.Choose(txn_, limit() + 1, false, clock_ms_), Strings());

  ForKeys("SET", "new", 200, {"v"});
  EvictAll(&pool_);
  EXPECT_LE(Size(), limit());
  EXPECT_EQ(Survivors("hot", 50), 50);
}

TEST_F(EvictionTest, WritesWaitForEvictionUnlessItHasStalled) {
  Call({"SET", "k", "v"});
  Limit("allkeys-lru", 100);
  server::WriteGate gate(&state_);
  const auto slack = static_cast<uint64_t>(SlackBytes(limit()));
  EXPECT_FALSE(gate.HoldsWrites(slack, 0));
  EXPECT_TRUE(gate.HoldsWrites(slack + 1, 0));
  EXPECT_FALSE(gate.HoldsWrites(slack + 1, 2'000'000'000));
  state_.CountEvicted(1, 0);
  EXPECT_TRUE(gate.HoldsWrites(slack + 1, 2'000'000'000));
}

TEST_F(EvictionTest, OnlyAChangedDeclarationTakesEffect) {
  const auto declare = [this](raft::NodeId node, const engine::SettingValues& values) {
    Configure(values, SettingsAction::kDeclare, node);
    return limit();
  };
  EXPECT_EQ(declare(1, {{"maxmemory", "100"}}), 100);
  Configure({{"maxmemory", "200"}});
  EXPECT_EQ(declare(1, {{"maxmemory", "100"}}), 200);
  Configure({{"maxmemory", "100"}}, SettingsAction::kRecord, 2);  // as a node that joins
  EXPECT_EQ(declare(2, {{"maxmemory", "100"}}), 200);
  EXPECT_EQ(declare(2, {{"maxmemory", "300"}}), 300);
  EXPECT_EQ(declare(2, {{"maxmemory", "100"}}), 100);
  EXPECT_EQ(declare(1, {}), 100);
  EXPECT_EQ(declare(2, {}), 0);
}

TEST(KeyDirectoryTest, VictimsStayExactWithoutScanningAgain) {
  const engine::ScratchDirectory scratch;
  engine::EngineOptions options;
  options.directory = scratch.path();
  const std::unique_ptr<engine::Engine> engine = std::move(*engine::Engine::Open(options));
  engine::Txn& txn = engine->txn();
  txn.Put(
      engine::Family::kSystem, engine::kClusterSettingsKey,
      engine::EncodeSettingValues({{"maxmemory", "5300"}, {"maxmemory-policy", "allkeys-lrm"}}));
  engine::LoadClusterSettings(txn);
  NodeState state(0);
  VictimPool pool(&state.usage, &state.writes, 1);
  int scans = 0;
  for (int i = 1000; i < 3000; ++i) {
    txn.BeginEntry(static_cast<uint64_t>(i), 1, 1);
    types::PutString(txn, 0, to_string(i), "v");
    if (i % 50 != 49) continue;
    types::PutString(txn, 0, "1000", "v");
    if (i == 1999) state.writes.Close();
    state.writes.BeforeCommit(*engine);
    engine->Commit();
    state.writes.AfterCommit();
    const engine::MeteredView view(txn);
    const Strings args = pool.Choose(view, types::LogicalBytes(view), false, int64_t{i} * 1000);
    scans += view.steps() > 1000;
    ApplyEvictItem(txn, std::vector<std::string_view>(args.begin(), args.end()));
  }
  EXPECT_EQ(scans, 6) << "three before the directory is complete, and again after Close";
  for (int i = 1000; i < 3000; ++i) {
    EXPECT_EQ(types::Exists(txn, 0, to_string(i)), i == 1000 || i >= 2902) << i;
  }
}

TEST(FailoverTest, WaitsForItsTargetUntilTheTimeout) {
  raft::NodeStatus status;
  status.role = raft::Role::kLeader;
  status.commit_index = 10;
  status.peers.push_back({2, "replicate", /*match_index=*/5, 6, /*active=*/true, false});
  replica::Failover failover;
  ASSERT_TRUE(failover.Start(2, /*timeout_ms=*/1, 0));
  EXPECT_FALSE(failover.Start(2, 0, 0));
  EXPECT_FALSE(failover.Poll(status, 1'000'000));
  ASSERT_TRUE(failover.Start(2, 0, 0));
  EXPECT_TRUE(failover.Abort());
  ASSERT_TRUE(failover.Start(2, 0, 0));
  EXPECT_FALSE(failover.Poll(status, 0));
  status.peers[0].match_index = std::exchange(status.commit_index, 20);
  EXPECT_EQ(failover.Poll(status, 0), 2U);
}

}  // namespace
}  // namespace metastore::eviction
