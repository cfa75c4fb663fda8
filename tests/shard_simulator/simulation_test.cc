// Slot moves between real replicas in the simulator (world.h). SEEDS and FIRST choose the runs, and
// SHARDS the size of the large cluster.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "machine/shards/published.h"
#include "tests/shard_simulator/clients.h"
#include "tests/shard_simulator/incidents.h"
#include "tests/shard_simulator/operator.h"
#include "tests/shard_simulator/shard_node.h"

namespace metastore::sharding {
namespace {

constexpr uint64_t kDefaultSeeds = 4;
constexpr uint64_t kDefaultIncidentSeeds = 9;
constexpr int64_t kHealMs = 120'000;

uint64_t FromEnvironment(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

struct Plan {
  uint64_t seed = 1;
  int64_t duration_ms = 15'000;
  bool faults = true;
  bool reads_ignore_slots = false;
  bool announces_release_early = false;
};

struct Outcome {
  std::string failure;
  Clients::Counts clients;
  shards::MoveHistory moves;
  uint64_t crashes = 0;
  int64_t end_ms = 0;
};

void OrderMovesWhile(World* world, const bool* going) {
  while (*going && !world->tasks().stopped()) {
    OrderSomeMove(world);
    world->tasks().Wait(static_cast<int64_t>(world->random().Uniform(1000)));
  }
}

Outcome Simulate(const Plan& plan) {
  World world({.seed = plan.seed,
               .move_batch_bytes = plan.seed % 2 == 0 ? 1000U : 1U << 30,
               .clock_skew_ms = plan.seed % 3 == 0 ? 100 : 0,
               .announces_release_early = plan.announces_release_early});
  if (!JoinShards(&world)) world.Fail("the shards did not form a cluster");
  Clients clients(&world, 8, plan.reads_ignore_slots);
  bool going = true;
  world.set_lossy(plan.faults);
  world.tasks().Spawn([&] { OrderMovesWhile(&world, &going); });
  world.tasks().Spawn([&] {
    while (plan.faults && going && !world.tasks().stopped()) {
      InjectFault(&world);
      world.tasks().Wait(static_cast<int64_t>(world.random().Uniform(2000)));
    }
  });
  world.RunFor(plan.duration_ms);
  going = false;
  world.set_lossy(false);
  clients.Stop();
  if (!world.RunUntil(kHealMs, [&] { return world.tasks().empty() && IsSettled(&world); })) {
    world.Fail("the moves did not end: " + CountMoves(&world).last_error);
  }
  if (world.Complete(kHealMs, [&clients] { clients.Judge(); })) CheckShards(&world);
  Outcome outcome = {world.failure(), clients.counts(), CountMoves(&world), world.crashes(),
                     world.now_ms()};
  world.tasks().Stop();
  return outcome;
}

TEST(ShardSimulationTest, SlotsStayLinearizableThroughMovesAndFaults) {
  const uint64_t first = FromEnvironment("FIRST", 1);
  const uint64_t seeds = FromEnvironment("SEEDS", kDefaultSeeds);
  Outcome sum;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const Outcome outcome = Simulate({.seed = seed});
    ASSERT_EQ(outcome.failure, "") << "FIRST=" << seed << " SEEDS=1";
    sum.crashes += outcome.crashes;
    sum.moves.released += outcome.moves.released;
    sum.moves.aborted += outcome.moves.aborted;
    sum.clients.acknowledged += outcome.clients.acknowledged;
    sum.clients.held += outcome.clients.held;
    sum.clients.locks += outcome.clients.locks;
    sum.clients.expiries += outcome.clients.expiries;
  }
  fmt::print("{} seeds: {} moves released, {} aborted, {} crashes, {} appends, {} writes held\n",
             seeds, sum.moves.released, sum.moves.aborted, sum.crashes, sum.clients.acknowledged,
             sum.clients.held);
  if (seeds < kDefaultSeeds) return;
  for (const uint64_t count : {sum.moves.released, sum.moves.aborted, sum.crashes, sum.clients.held,
                               sum.clients.locks, sum.clients.expiries}) {
    EXPECT_GT(count, 0U);
  }
}

TEST(ShardSimulationTest, RestoresRollbacksAndLossesHarmNoOtherShard) {
  const uint64_t first = FromEnvironment("FIRST", 1);
  const uint64_t seeds = FromEnvironment("SEEDS", kDefaultIncidentSeeds);
  IncidentCounts sum;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    EXPECT_EQ(SimulateIncidents(seed, &sum), "") << "FIRST=" << seed << " SEEDS=1";
  }
  fmt::print(
      "{} seeds: {} rollbacks, {} restores, {} outages, {} shards given up, {} attached, {} "
      "batches "
      "kept, {} cancels, {} changes of users, {} writes that had to survive\n",
      seeds, sum.rollbacks, sum.restores, sum.outages, sum.losses, sum.attached, sum.kept_batches,
      sum.cancels, sum.user_changes, sum.surviving_writes);
  if (seeds < kDefaultIncidentSeeds) return;
  for (const uint64_t count : {sum.rollbacks, sum.restores, sum.outages, sum.losses, sum.attached,
                               sum.cancels, sum.user_changes, sum.surviving_writes}) {
    EXPECT_GT(count, 0U);
  }
}

TEST(ShardSimulationTest, TheSameSeedGivesTheSameRun) {
  const Outcome once = Simulate({.seed = 2, .duration_ms = 3000});
  const Outcome again = Simulate({.seed = 2, .duration_ms = 3000});
  EXPECT_EQ(once.end_ms, again.end_ms);
  EXPECT_EQ(once.clients.acknowledged, again.clients.acknowledged);
  EXPECT_EQ(once.clients.reads, again.clients.reads);
}

TEST(ShardSimulationTest, TheJudgeSeesReadsOfSlotsThatHaveMoved) {
  EXPECT_THAT(Simulate({.faults = false, .reads_ignore_slots = true}).failure,
              testing::HasSubstr("stale"));
}

TEST(ShardSimulationTest, TheJudgeSeesATargetThatServesBeforeRelease) {
  EXPECT_THAT(Simulate({.faults = false, .announces_release_early = true}).failure,
              testing::HasSubstr("two owners"));
}

bool AllKnowOwner(World* world, int slot, ShardId owner) {
  for (ShardId shard = 0; shard < world->options().shards; ++shard) {
    for (raft::NodeId id = 1; id <= world->options().members; ++id) {
      const engine::Interest& interest = world->Find({shard, id})->interest();
      if (shards::PublishedOf(interest).map()->OwnerOf(slot).shard != owner) return false;
    }
  }
  return true;
}

void SpreadSlots(World* world) {
  const int count = static_cast<int>(world->options().shards);
  ASSERT_TRUE(world->Complete(kHealMs, [&] {
    for (int shard = 1; shard < count; ++shard) {
      Order(world, {shard * kSlots / count, (shard + 1) * kSlots / count - 1}, shard);
    }
  }));
  ASSERT_TRUE(world->RunUntil(kHealMs, [world] { return IsSettled(world); })) << world->failure();
}

TEST(ShardSimulationTest, ManyShardsExchangeLittleAndLearnOfAMoveAtOnce) {
  constexpr int64_t kIdleSeconds = 10;
  const auto count = static_cast<ShardId>(FromEnvironment("SHARDS", 8));
  World world({.shards = count});
  ASSERT_TRUE(JoinShards(&world)) << world.failure();
  ASSERT_NO_FATAL_FAILURE(SpreadSlots(&world));
  world.RunFor(3000);

  world.traffic() = {};
  const raft::Index applied = world.Freshest(1)->applied();
  world.RunFor(kIdleSeconds * 1000);
  const Traffic idle = std::exchange(world.traffic(), {});
  EXPECT_LE(idle.messages, 3 * kIdleSeconds * count);
  EXPECT_EQ(world.Freshest(1)->applied(), applied) << "an idle shard has written to its log";

  constexpr int kSlot = kSlots - 1;
  world.tasks().Spawn([&] { Order(&world, {kSlot, kSlot}, 1); });
  ASSERT_TRUE(world.RunUntil(kHealMs, [&] {
    return shards::PublishedOf(world.Freshest(count - 1)->interest()).map()->OwnerOf(kSlot).shard ==
           1;
  }));
  const int64_t released_ms = world.now_ms();
  // Well within the first period of the background exchange.
  ASSERT_TRUE(world.RunUntil(500, [&] { return AllKnowOwner(&world, kSlot, 1); }));
  const int64_t spread_ms = world.now_ms() - released_ms;
  ASSERT_TRUE(world.RunUntil(kHealMs, [&] { return IsSettled(&world); }));
  EXPECT_LE(world.traffic().messages, 12 * count);
  fmt::print(
      "{} shards. Idle, each sends {:.1f} messages and {} bytes a second. One move takes {} "
      "messages and {} bytes, and all nodes know the new owner {} ms after Release.\n",
      count, static_cast<double>(idle.messages) / kIdleSeconds / count,
      idle.bytes / kIdleSeconds / count, world.traffic().messages, world.traffic().bytes,
      spread_ms);
}

}  // namespace
}  // namespace metastore::sharding
