#include "machine/presence/presence.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "commands/core/command_table.h"
#include "machine/presence/variations.h"
#include "machine/state_machine.h"
#include "replica/roles/apply_backlog.h"
#include "tests/support/memory_engine.h"
#include "tests/support/presence_load.h"

namespace metastore::replica {
namespace {

// Node 1 applies the batches of all nodes.
class PresenceTest : public testing::Test {
 protected:
  using Ended = std::map<uint64_t, std::string>;  // replies, by wait ID

  static PresenceBatch Vouching() { return PresenceBatch().Report(PresenceOp::kVouch); }

  raft::Entry NextEntry(raft::NodeId node, PresenceBatch batch) {
    std::string data;
    BeginEntry(1000, 7, &data, {}, version_);
    const BatchHeader header = {node, 1 + restarts_[node],  ++seqs_[node], 0,
                                1,    batch.builder.count()};
    data += EncodeBatch(header, batch.builder.Take());
    return {1, ++index_, raft::EntryType::kNormal, std::make_shared<const std::string>(data)};
  }
  static BatchReply ApplyTo(StateMachine* machine, const raft::Entry& entry) {
    std::vector<LaneReply> replies;
    machine->Apply(entry, &replies);
    machine->Commit();
    return replies.empty() ? BatchReply() : replies[0].reply;
  }
  BatchReply Apply(raft::NodeId node, const PresenceBatch& batch) {
    return ApplyTo(&machine_, NextEntry(node, batch));
  }
  std::string Run(const std::string& line) { return Apply(1, PresenceBatch().Write(line)).bytes; }
  void Restart(raft::NodeId node) {
    ++restarts_[node];
    seqs_[node] = 0;
  }
  // Node 1 misses the batch and installs a snapshot that includes it.
  void SkipWithSnapshot(raft::NodeId node, const PresenceBatch& batch) {
    testing_support::MemoryEngine engine;
    engine.Replace(engine_.tables());
    StateMachine other(&engine, 9, 1, server::FindCommandSpec);
    ApplyTo(&other, NextEntry(node, batch));
    engine_.Replace(engine.tables());
    machine_.Reload();
  }
  Ended TakeEnded() {
    Ended ended;
    const auto events = machine_.TakeEvents();
    for (size_t i = 0; events != nullptr && i < events->size(); ++i) {
      const engine::Event event = (*events)[i];
      if (event.kind == engine::EventKind::kWaitEnded) {
        ended[ReadBig64(event.key.data())] = event.message;
      }
    }
    return ended;
  }
  std::optional<uint64_t> OrderFor(const std::string& key) const {
    return machine_.presence().contested().OrderFor(0, {key});
  }
  uint64_t oldest_round() const { return machine_.presence().summary().oldest_round; }

  testing_support::MemoryEngine engine_;
  StateMachine machine_{&engine_, 1, 1, server::FindCommandSpec};
  uint8_t version_ = engine::kMachineVersion;
  raft::Index index_ = 0;
  std::map<raft::NodeId, uint64_t> restarts_, seqs_;
};

TEST_F(PresenceTest, AWriteServesTheWaitsOfItsOwnNodeInTheSameEntry) {
  Apply(1, PresenceBatch().Block(1, "BRPOPLPUSH s d 0").Block(2, "BRPOPLPUSH s d 0"));
  const BatchReply reply =
      Apply(1, PresenceBatch().Report(PresenceOp::kVouch, {1}).Write("RPUSH s x").Write("LPOP s"));
  EXPECT_EQ(reply.bytes, ":1\r\n$-1\r\n");
  EXPECT_FALSE(reply.ends[0].wakes);
  EXPECT_EQ(TakeEnded(), (Ended{{1, ""}, {2, "$1\r\nx\r\n"}}));
}

TEST_F(PresenceTest, AWaitOfAnotherNodeNeedsAConfirmationThatIsNewerThanTheWrite) {
  Apply(2, PresenceBatch().Block(1, "BLPOP k 0"));
  EXPECT_TRUE(Apply(1, Vouching().Write("RPUSH k x")).ends[0].wakes);
  Apply(2, Vouching().Report(PresenceOp::kConfirm, {1}));
  EXPECT_EQ(oldest_round(), 2u);
  Apply(2, Vouching().Report(PresenceOp::kConfirm, {2}));
  EXPECT_EQ(oldest_round(), 0u);
  EXPECT_EQ(Run("DEL k"), ":0\r\n");
}

TEST_F(PresenceTest, TheStatusShowsWhetherThisNodeHasQueuedWaits) {
  Apply(2, PresenceBatch().Block(1, "BLPOP other 0"));
  EXPECT_FALSE(machine_.presence().has_own_waits());
  Apply(1, PresenceBatch().Block(1, "BLPOP k 0"));
  EXPECT_TRUE(machine_.presence().has_own_waits());
  Apply(1, Vouching().Write("RPUSH k x"));
  EXPECT_FALSE(machine_.presence().has_own_waits());
}

TEST_F(PresenceTest, ARestartedNodeCannotConfirmTheWaitsOfItsEarlierRun) {
  Apply(2, PresenceBatch().Block(1, "BLPOP k 0"));
  Run("RPUSH k x");
  Restart(2);
  Apply(2, Vouching().Report(PresenceOp::kConfirm, {index_}));
  EXPECT_EQ(oldest_round(), 0u);
  EXPECT_EQ(Run("DEL k"), ":1\r\n");
}

TEST_F(PresenceTest, AWriteThatBringsAGroupNothingOpensNoRound) {
  Run("XGROUP CREATE s g $ MKSTREAM");
  Apply(2, PresenceBatch().Block(1, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >"));
  Run("XGROUP CREATE s other $");
  EXPECT_EQ(oldest_round(), 0u);
  Run("XADD s 1-1 f v");
  EXPECT_EQ(oldest_round(), index_);
  EXPECT_EQ(Run("XACK s g 1-1"), ":0\r\n") << "it is not delivered without a confirmation";
}

TEST_F(PresenceTest, AWaitThatASnapshotRemovesIsRetriedUnlessItMayHaveBeenServed) {
  Apply(1, PresenceBatch().Block(1, "BLPOP k 0"));
  SkipWithSnapshot(2, PresenceBatch().Report(PresenceOp::kForget, {1}));
  EXPECT_EQ(TakeEnded(), (Ended{{1, ""}}));
  Apply(1, PresenceBatch().Block(2, "BLPOP k 0").Block(3, "BLPOP k 0"));
  SkipWithSnapshot(1, Vouching().Write("RPUSH k x"));
  EXPECT_EQ(TakeEnded(), (Ended{{2, resp::kLostWait.Reply()}}));
}

TEST_F(PresenceTest, AReadOfAMovesDestinationDoesNotOvertakeAPushToItsSource) {
  Apply(1, PresenceBatch().Block(1, "BRPOPLPUSH s d 0"));
  BusyKeys busy;
  busy.Add(NextEntry(1, Vouching().Write("RPUSH s x")), server::FindCommandSpec);
  const auto permits = [&](std::string_view key) {
    const std::string_view args[] = {"LLEN", key};
    return busy.Permits(*engine_.NewView(1000), *server::FindCommandSpec("llen"), args);
  };
  EXPECT_FALSE(permits("d"));
  EXPECT_TRUE(permits("unrelated"));
}

TEST_F(PresenceTest, ARenewedWaitGoesBehindEarlierWaitsAndStaysAheadOfLaterOnes) {
  Apply(1, PresenceBatch().Block(1, "BLPOP k 0").Block(2, "BLPOP k 0"));
  const uint64_t order = OrderFor("k").value();
  Apply(2, PresenceBatch().Block(1, "BLPOP k 0"));
  Apply(1, PresenceBatch().Renew({1, order, 1, ""}));
  machine_.Reload();
  Apply(1, Vouching().Write("RPUSH k a b"));
  EXPECT_EQ(TakeEnded(),
            (Ended{{2, "*2\r\n$1\r\nk\r\n$1\r\na\r\n"}, {1, "*2\r\n$1\r\nk\r\n$1\r\nb\r\n"}}));
}

TEST_F(PresenceTest, ARepeatOfAnOlderRenewalChangesNothing) {
  Apply(1, PresenceBatch().Block(1, "BLPOP k 0").Block(2, "BLPOP k 0"));
  const uint64_t order = OrderFor("k").value();
  Apply(1,
        PresenceBatch().Renew({2, order, 2, ""}).Renew({1, order, 3, ""}).Renew({1, order, 1, ""}));
  Apply(1, Vouching().Write("RPUSH k a"));
  EXPECT_TRUE(TakeEnded().contains(2));
}

TEST_F(PresenceTest, AKeyIsContestedWhileItExistsOrAnotherNodeWaitsForIt) {
  Apply(1, PresenceBatch().Block(1, "BLPOP k 0"));
  EXPECT_TRUE(OrderFor("k"));
  Run("SET k v");
  EXPECT_FALSE(OrderFor("k"));
  Run("DEL k");
  EXPECT_TRUE(OrderFor("k"));
  Apply(2, PresenceBatch().Block(1, "BLPOP k 0"));
  EXPECT_FALSE(OrderFor("k"));
  EXPECT_TRUE(OrderFor("other"));
  Apply(2, PresenceBatch().Report(PresenceOp::kCancel, {1}));
  EXPECT_TRUE(OrderFor("k"));
  SkipWithSnapshot(2, PresenceBatch().Write("SET k v"));
  Run("DEL other");
  EXPECT_FALSE(OrderFor("k"));
  Run("DEL k");
  Apply(2, PresenceBatch().Write("RPUSH k x"));
  EXPECT_FALSE(OrderFor("k"));
}

TEST_F(PresenceTest, ShapesAreLimitedAndEndWithTheirNodesRun) {
  PresenceBatch batch;
  for (uint64_t id = 1; id <= kMaxShapesPerNode + 1; ++id) batch.Store(id, "BLPOP k 0");
  Apply(1, batch);
  EXPECT_EQ(Apply(1, PresenceBatch().Repeat(1000, 1)).bytes, kUnknownShapeReply);
  EXPECT_EQ(Apply(1, PresenceBatch().Repeat(1000, 2)).bytes, "");
  Apply(2, PresenceBatch().Store(1, "BLPOP other 0"));
  EXPECT_TRUE(IsExposed(*engine_.NewView(0), "other"));
  Restart(2);
  Apply(2, Vouching());
  EXPECT_FALSE(IsExposed(*engine_.NewView(0), "other"));
}

TEST(VariationsTest, EveryOrderOfTheKeysIsRestoredFromAFewBytes) {
  const commands::CommandSpec& spec = *server::FindCommandSpec("brpop");
  Random random(1);
  for (const size_t count : {1, 2, 3, 30, 240}) {
    std::vector<std::string> words = {"BRPOP"};
    for (size_t i = 0; i < count; ++i) words.push_back(std::to_string(i % 100));
    words.emplace_back("2");
    const std::vector<std::string_view> first(words.begin(), words.end());
    std::string first_shape;
    SplitCommand(spec, first, &first_shape);
    std::vector<std::string_view> shuffled = first;
    for (int round = 0; round < 100; ++round) {
      for (size_t i = count; i > 1; --i) std::swap(shuffled[i], shuffled[1 + random.Uniform(i)]);
      std::string shape;
      const std::string variation = SplitCommand(spec, shuffled, &shape);
      std::vector<std::string_view> restored = first;
      ApplyVariation(spec, variation, &restored);
      ASSERT_EQ(restored, shuffled);
      ASSERT_EQ(shape, first_shape);
      ASSERT_LE(variation.size(), count == 30 ? 18 : count);
    }
  }
}

TEST_F(PresenceTest, WaitsAndSubscriptionsBeyondTheLimitsAreNotRecorded) {
  const std::string line = "BLPOP " + std::string(kMaxWaitBytes / 4, 'k') + " 0";
  PresenceBatch batch;
  for (uint64_t id = 0; id < 3 * kMaxWaitQueueBytes / kMaxWaitBytes / 2; ++id)
    batch.Block(id, line);
  const BatchReply reply = Apply(1, batch);
  EXPECT_EQ(reply.ends.front().at, 0u);
  EXPECT_TRUE(reply.bytes.ends_with("*-1\r\n"));

  engine::SubscriberCounts counts;
  const auto add = [&](uint64_t node, size_t number, size_t bytes) {
    std::string name = std::to_string(number);
    name.resize(bytes);
    return counts.Set(node, {engine::ChannelKind::kPlain, name, 1});
  };
  EXPECT_FALSE(add(1, 0, engine::kMaxCountedNameBytes + 1));
  size_t added = 0;
  while (add(1, added, 4096 - engine::kCountedNameOverheadBytes)) ++added;
  EXPECT_EQ(added, engine::kMaxCountedBytesPerNode / 4096);
  EXPECT_TRUE(add(2, 0, 1));
}

TEST_F(PresenceTest, ScriptsInOlderEntriesKeepTheirResults) {
  const char* const scripts[] = {"os.clock()", "redis.call('info')", "redis.call('wait',0,0)",
                                 "redis.call('xread','block',0,'streams','s','$')",
                                 "assert(redis.REDIS_VERSION~='7.2.4')"};
  for (const uint8_t version : {engine::kMovesScores, engine::kCurrentRedis}) {
    version_ = version;
    for (const char* script : scripts) {
      EXPECT_EQ(Run("EVAL " + std::string(script) + " 0")[0],
                version == engine::kMovesScores ? '-' : '$')
          << script;
    }
  }
}

TEST_F(PresenceTest, AReplicaThatReloadsAfterEveryEntryComputesTheSameBytes) {
  Random random(1);
  testing_support::MemoryEngine engine;
  StateMachine reloading(&engine, 2, 1, server::FindCommandSpec);
  int open_rounds = 0;
  for (int i = 0; i < 1000; ++i) {
    const raft::NodeId node = 1 + random.Uniform(3);
    if (node == 3 && random.OneIn(20)) Restart(node);
    PresenceBatch batch;
    for (int item = 0; item < 3; ++item) batch.AddRandom(random, index_);
    batch.Write("EVAL redis.call('incrby','n',redis.call('publish','queue1','x')) 0");
    const raft::Entry entry = NextEntry(node, batch);
    ApplyTo(&machine_, entry);
    ApplyTo(&reloading, entry);
    reloading.Reload();
    ASSERT_TRUE(engine.tables() == engine_.tables()) << "entry " << index_;
    ASSERT_TRUE(CheckPresence(*engine.NewView(0)).ok());
    open_rounds += oldest_round() != 0;
  }
  EXPECT_GT(open_rounds, 100);
  EXPECT_NE(Run("INCRBY n 0"), ":0\r\n");
}

}  // namespace
}  // namespace metastore::replica
