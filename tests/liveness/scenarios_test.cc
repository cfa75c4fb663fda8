// Single faults that the random simulation draws rarely or never. All times are simulated.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "base/log.h"
#include "replica/may_stop.h"
#include "tests/liveness/witnesses.h"
#include "tests/support/timed_node.h"

namespace metastore::replica::timed {
namespace {

using IdSet = std::set<raft::NodeId>;

constexpr int64_t kMinute = 60 * kSecond;

// Nearby nodes with fast disks, of which node 1 is preferred.
class Scene final : public World {
 public:
  explicit Scene(size_t nodes, uint64_t seed = 1) : World(seed, nodes) {
    CHECK_OK(log::SetLevel(traces ? "info" : "critical"));
    for (raft::NodeId id = 1; id <= nodes; ++id) {
      Configure(id, DefaultOptions());
      SetPriority(id, id == 1 ? 10 : 100);
      machine(id).sync_ns = kMs;
      for (raft::NodeId to = 1; to <= nodes; ++to) {
        link(id, to).latency_ns = kMs;
        link(id, to).max_queue_bytes = 64 << 20;
      }
    }
    for (raft::NodeId id = 1; id <= nodes; ++id) Start(id);
    RunFor(10 * kSecond);
    CHECK(node(1)->leads());
  }
  ~Scene() override { CHECK_OK(log::SetLevel("info")); }

  void SetPriority(raft::NodeId id, uint32_t priority) {
    machine(id).options.placement = [priority] { return Placement{priority}; };
  }
  void HangDisk(raft::NodeId id, int64_t ns) {
    machine(id).disk_hangs_until_ns = time.now_ns() + ns;
  }
  IdSet Write(const IdSet& ids) { return witnesses_.Write(ids, 2 * kMinute); }
  void WriteFor(raft::NodeId id, int64_t ns) {
    for (const int64_t end_ns = time.now_ns() + ns; time.now_ns() < end_ns;) Write({id});
  }
  Witnesses::Findings Examine() { return witnesses_.Examine(10 * kSecond); }
  std::string ReasonToWaitAt(raft::NodeId id) { return ReasonToWait(node(id)->role().Info()); }

  // Returns the answer. `then` is called once the leader has begun the transfer.
  Status Transfer(raft::NodeId asked, raft::NodeId target, const std::function<void()>& then) {
    std::optional<Status> answer;
    node(asked)->role().ChangeMembership(
        {.transfer = target}, [&](const ChangeResult& result) { answer = result.status; });
    while (node(1)->leads()) time.RunNext();
    then();
    while (!answer.has_value()) time.RunNext();
    return *answer;
  }

 private:
  void OnAnswer(raft::NodeId /*id*/, uint64_t ticket, const BatchReply* reply,
                bool failed) override {
    witnesses_.OnAnswer(ticket, reply, failed);
  }
  void OnSnapshot(raft::NodeId /*to*/, int64_t /*took_ns*/) override {}
  void OnTick(Node& /*node*/) override {}

  Witnesses witnesses_{this};
};

TEST(ScenarioTest, AnIdleNodeWakesOnlyForItsHeartbeatsAndKeepsItsLease) {
  Scene scene(1);
  const uint64_t turns = scene.machine(1).turns;
  scene.RunFor(10 * kSecond);
  EXPECT_LE(scene.machine(1).turns - turns, 200U);  // of 1,000 ticks

  Scene three(3);
  for (int i = 0; i < 1000; ++i) {
    three.RunFor(7 * kMs);
    ASSERT_TRUE(three.node(1)->role().Info().has_lease);
    for (const raft::NodeId id : {1, 2, 3}) ASSERT_NE(three.node(id)->role().IdleUntilNs(), 0);
  }
}

TEST(ScenarioTest, AnIdleClusterReplacesItsLeaderAsFastAsABusyOne) {
  for (const bool closes : {true, false}) {
    const auto failovers_ns = [closes](int64_t rest_ns) {
      int64_t sum_ns = 0;
      for (uint64_t seed = 1; seed <= 40; ++seed) {
        Scene scene(3, seed);
        scene.Write({1});
        scene.RunFor(rest_ns + static_cast<int64_t>(seed) * 5 * kMs);
        const int64_t crashed_ns = scene.time.now_ns();
        scene.Crash(1, closes);
        while (!scene.node(2)->leads() && !scene.node(3)->leads()) scene.time.RunNext();
        sum_ns += scene.time.now_ns() - crashed_ns;
      }
      return sum_ns / 40;
    };
    EXPECT_LE(failovers_ns(5 * kSecond), failovers_ns(0) + 20 * kMs) << closes;
  }
}

TEST(ScenarioTest, AFollowerWithoutWaitingClientsAppliesEntriesTogetherAndSoon) {
  Scene scene(3);
  const raft::Index before = scene.node(1)->applied();
  const uint64_t applies = scene.machine(2).applies;
  for (int64_t ticket = 1; ticket <= 200; ++ticket) {
    scene.At(1, ticket * 4 * kMs, [ticket](Node& node) {
      BatchBuilder batch;
      batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"INCR", "n"});
      node.SubmitBatch(static_cast<uint64_t>(ticket), &batch);
    });
  }
  scene.RunFor(810 * kMs);
  EXPECT_LT(3 * (scene.machine(2).applies - applies), scene.node(1)->applied() - before);
  scene.RunFor(90 * kMs);  // three turns of a simulated node
  EXPECT_EQ(scene.node(2)->Get("n"), "200");
}

// As in seed 96061, a node that has just started does not know how long an election takes.
TEST(ScenarioTest, RequestsOutlastAnElectionAmongRestartedNodesWithSlowDisks) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    Scene scene(3, seed);
    for (const raft::NodeId id : {1, 2, 3}) {
      if (scene.random.OneIn(2)) scene.Write({id});
      scene.machine(id).sync_ns = scene.random.OneIn(3) ? kMs : 2 * kSecond;
      scene.SetPriority(id, scene.random.OneIn(2) ? 0 : 100);
    }
    for (const raft::NodeId id : {1, 2, 3}) scene.Crash(id, /*closes=*/true);
    scene.Start(1);
    scene.Start(2);
    EXPECT_EQ(scene.Write({1, 2}), (IdSet{1, 2})) << seed;
  }
}

TEST(ScenarioTest, NoNodeIsReadyWhileTheDisksOfAMajorityHang) {
  struct Fault {
    size_t nodes;
    IdSet hung;
    IdSet down;
  };
  for (const auto& [nodes, hung, down] :
       {Fault{1, {1}, {}}, Fault{3, {1, 2, 3}, {}}, Fault{3, {2, 3}, {}}, Fault{3, {2}, {3}}}) {
    Scene scene(nodes);
    for (const raft::NodeId id : down) scene.Crash(id, /*closes=*/true);
    for (const raft::NodeId id : hung) scene.HangDisk(id, kMinute);
    EXPECT_EQ(scene.Write({1}), IdSet());
    scene.RunFor(4 * kSecond);
    EXPECT_EQ(std::ranges::count(scene.node(1)->role().Info().alarms, "commit_stuck", &Alarm::name),
              1);
    EXPECT_EQ(scene.Examine().ready, IdSet());
    scene.RunFor(kMinute);
    EXPECT_EQ(scene.Examine().ready.size(), nodes - down.size());
  }
}

TEST(ScenarioTest, NodesWaitForAVoterThatIsConnectedButSlow) {
  Scene scene(3);
  scene.machine(3).period_ns = 200 * kMs;
  scene.RunFor(15 * kSecond);
  EXPECT_EQ(scene.ReasonToWaitAt(1), "node 3 (node:3) is sick or has a stalled connection");
  EXPECT_EQ(scene.ReasonToWaitAt(2), scene.ReasonToWaitAt(1));
  EXPECT_EQ(scene.ReasonToWaitAt(3), "");
  scene.machine(3).period_ns = 0;
  scene.RunFor(15 * kSecond);
  EXPECT_EQ(scene.ReasonToWaitAt(1), "");
}

TEST(ScenarioTest, TheOnlyNodeThatReachesBothOthersMayNotStop) {
  Scene scene(3);
  scene.link(2, 3).blocked = scene.link(3, 2).blocked = BitOf(wire::Channel::kAppend);
  scene.RunFor(5 * kSecond);
  EXPECT_NE(scene.ReasonToWaitAt(1), "");
  EXPECT_EQ(scene.ReasonToWaitAt(2), "");
}

// For two minutes, node 1 fails as soon as it leads. Returns how often that was.
int CountFailures(const std::function<void(Scene&)>& fail) {
  Scene scene(3);
  int failures = 0;
  while (scene.time.now_ns() < 2 * kMinute) {
    scene.RunFor(kSecond);
    if (!scene.node(1)->leads()) continue;
    ++failures;
    fail(scene);
    scene.WriteFor(2, 3 * kSecond);
    if (scene.node(1) == nullptr) scene.Start(1);
  }
  return failures;
}

TEST(ScenarioTest, APreferredNodeThatKeepsFailingLeadsEverMoreRarely) {
  EXPECT_EQ(CountFailures([](Scene& scene) { scene.HangDisk(1, 3 * kSecond); }), 3);
  EXPECT_EQ(CountFailures([](Scene& scene) { scene.Pause(1, 2 * kSecond); }), 3);
  EXPECT_EQ(CountFailures([](Scene& scene) { scene.Crash(1, /*closes=*/true); }), 3);
  EXPECT_EQ(CountFailures([](Scene& scene) { scene.Crash(1, /*closes=*/false); }), 3);
}

TEST(ScenarioTest, APreferredNodeLeadsAgainAfterEachPlannedRestart) {
  const auto stop = [](Scene& scene) {
    CHECK_OK(scene.Transfer(1, raft::kNoNode, [] {}));
    scene.Crash(1, /*closes=*/true);
  };
  EXPECT_GT(CountFailures(stop), 8);
}

TEST(ScenarioTest, ASlowMemberThatHasDiedDoesNotDelayALaterFailover) {
  Scene scene(5);
  scene.machine(3).sync_ns = 4 * kSecond;
  scene.WriteFor(2, 15 * kSecond);
  ASSERT_GT(scene.node(2)->role().round_ns(), 2 * kSecond);
  scene.Crash(3, /*closes=*/true);
  scene.WriteFor(2, 10 * kSecond);
  scene.HangDisk(1, kMinute);
  const int64_t hung_ns = scene.time.now_ns();
  for (int i = 0; i < 2; ++i) EXPECT_EQ(scene.Write({2}), IdSet{2});
  EXPECT_LT(scene.time.now_ns() - hung_ns, 3 * kSecond);
}

TEST(ScenarioTest, ATransferSucceedsOnlyIfItsTargetLeads) {
  for (const raft::NodeId asked : {1, 3}) {
    Scene lucky(3);
    EXPECT_TRUE(lucky.Transfer(asked, 2, [] {}).ok());
    EXPECT_TRUE(lucky.node(2)->leads());

    // The old leader has stepped down for the target's election, which the target does not survive.
    Scene unlucky(3);
    const Status answer = unlucky.Transfer(asked, 2, [&] { unlucky.Crash(2, /*closes=*/true); });
    EXPECT_EQ(answer.code(), Code::kUnavailable) << asked;
  }
}

}  // namespace
}  // namespace metastore::replica::timed
