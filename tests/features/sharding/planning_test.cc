// The plans of `metaStore shard`, and the directory that admits them.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <vector>

#include "base/random.h"
#include "features/sharding/node/planner.h"
#include "features/sharding/state/directory_edits.h"
#include "features/sharding/state/directory_requests.h"

namespace metastore::test {
namespace {

using sharding::PlanGoal;
using sharding::PlanTransfers;
using sharding::Transfer;
using shards::ShardId;
using shards::ShardMap;
using shards::ShardStatus;
using SlotBytes = std::vector<uint64_t>;

void AddActiveShard(ShardMap* map) {
  CHECK_OK(sharding::ActivateShard(*sharding::AddShard({}, map), map));
}

ShardMap MapOfShards(size_t count) {
  ShardMap map;
  map.shards.emplace_back();
  while (map.shards.size() < count) AddActiveShard(&map);
  return map;
}

std::vector<Transfer> PlanAndMove(ShardMap* map, const SlotBytes& bytes,
                                  PlanGoal goal = PlanGoal::kBalance) {
  std::vector<Transfer> plan = PlanTransfers(*map, bytes, goal);
  for (const Transfer& transfer : plan) {
    EXPECT_TRUE(map->SlotsOf(transfer.from).ContainsAll(transfer.slots));
    map->Assign(transfer.slots, {transfer.to, map->HighestEpoch() + 1});
  }
  return plan;
}

double BytesOfShard(const ShardMap& map, ShardId shard, const SlotBytes& bytes) {
  uint64_t sum = 0;
  for (const int slot : map.SlotsOf(shard).Slots()) sum += bytes[static_cast<size_t>(slot)];
  return static_cast<double>(sum);
}

TEST(PlannerTest, EmptySlotsAreSpreadByNumberInOneRangeEach) {
  ShardMap map = MapOfShards(4);
  PlanAndMove(&map, SlotBytes(kSlots));
  EXPECT_EQ(map.owners.size(), 4U);
  for (ShardId shard = 0; shard < 4; ++shard) EXPECT_EQ(map.SlotsOf(shard).size(), kSlots / 4U);
}

TEST(PlannerTest, SkewedDataIsSpreadByBytes) {
  SlotBytes bytes(kSlots);
  std::fill_n(bytes.begin(), 300, 1'000'000);
  ShardMap map = MapOfShards(3);
  PlanAndMove(&map, bytes);
  EXPECT_LE(map.owners.size(), 6U);
  for (ShardId shard = 0; shard < 3; ++shard)
    EXPECT_NEAR(BytesOfShard(map, shard, bytes), 1e8, 8e6);
}

TEST(PlannerTest, AHugeSlotGetsAShardAndTheOthersShareTheRest) {
  SlotBytes bytes(kSlots, 1000);
  bytes[0] = uint64_t{1} << 40;
  ShardMap map = MapOfShards(3);
  PlanAndMove(&map, bytes);
  EXPECT_LT(map.SlotsOf(0).size(), 10U);
  EXPECT_NEAR(BytesOfShard(map, 1, bytes), BytesOfShard(map, 2, bytes), 1e4);
  EXPECT_TRUE(PlanAndMove(&map, bytes).empty());
}

TEST(PlannerTest, AddingAShardMovesOnlyItsShare) {
  Random random(1);
  SlotBytes bytes(kSlots);
  for (uint64_t& size : bytes) size = 50'000 + random.Uniform(20'000);
  const auto total = static_cast<double>(std::accumulate(bytes.begin(), bytes.end(), uint64_t{0}));
  ShardMap map = MapOfShards(20);
  PlanAndMove(&map, bytes);
  AddActiveShard(&map);
  uint64_t moved = 0;
  for (const Transfer& transfer : PlanAndMove(&map, bytes)) moved += transfer.bytes;
  EXPECT_NEAR(static_cast<double>(moved), total / 21, total / 21 * 0.03);
  EXPECT_LE(map.owners.size(), 60U);
  EXPECT_TRUE(PlanAndMove(&map, bytes).empty());
}

TEST(PlannerTest, DrainingMovesOnlyTheSlotsOfTheLeavingShard) {
  const SlotBytes bytes(kSlots, 10);
  ShardMap map = MapOfShards(3);
  map.Assign({0, 99}, {2, 1});
  ASSERT_TRUE(sharding::LetShardLeave(2, &map).ok());
  const std::vector<Transfer> plan = PlanAndMove(&map, bytes, PlanGoal::kDrain);
  ASSERT_EQ(plan.size(), 1U);
  EXPECT_EQ(map.SlotsOf(1), SlotSet(0, 99));
}

TEST(DirectoryTest, ANewerOrderTakesItsSlotsFromOlderOnes) {
  ShardMap map = MapOfShards(3);
  ASSERT_TRUE(sharding::AdmitOrder({0, 99}, 1, &map).ok());
  ASSERT_TRUE(sharding::AdmitOrder({50, 199}, 2, &map).ok());
  ASSERT_TRUE(sharding::AdmitOrder({190, 199}, 0, &map).ok());
  ASSERT_EQ(map.orders.size(), 2U);
  EXPECT_EQ(map.orders[0].slots, SlotSet(0, 49));
  EXPECT_EQ(map.orders[1].slots, SlotSet(50, 189));

  map.Assign({0, 60}, {1, 1});
  sharding::PruneOrders(&map);
  ASSERT_EQ(map.orders.size(), 1U);
  EXPECT_EQ(map.Pending(map.orders[0]), SlotSet(61, 189));
}

TEST(DirectoryTest, OnlyActiveShardsAreGivenSlots) {
  ShardMap map = MapOfShards(2);
  const ShardId joining = *sharding::AddShard({}, &map);
  ASSERT_TRUE(sharding::AdmitOrder({0, 9}, 1, &map).ok());
  ASSERT_TRUE(sharding::LetShardLeave(1, &map).ok());
  EXPECT_TRUE(map.orders.empty());
  const ShardMap before = map;
  for (const ShardId to : {ShardId{1}, joining, joining + 1}) {
    EXPECT_EQ(sharding::AdmitOrder({0, 9}, to, &map).code(), Code::kReply);
  }
  EXPECT_EQ(sharding::LetShardLeave(0, &map).code(), Code::kReply);
  EXPECT_EQ(sharding::AbandonShard(1, &map).code(), Code::kReply);
  EXPECT_EQ(map, before);
}

TEST(DirectoryTest, AConfirmationFromBeforeTheShardWasActiveAgainDoesNotRemoveIt) {
  ShardMap map = MapOfShards(2);
  ASSERT_TRUE(sharding::LetShardLeave(1, &map).ok());
  const uint64_t confirmed = map.directory_version;
  ASSERT_TRUE(sharding::CancelOrders(sharding::kAllOrders, &map).ok());
  ASSERT_TRUE(sharding::LetShardLeave(1, &map).ok());
  EXPECT_EQ(sharding::RemoveShard(1, confirmed, &map).code(), Code::kBusy);
  EXPECT_TRUE(sharding::RemoveShard(1, map.directory_version, &map).ok());
  EXPECT_EQ(map.Find(1)->status, ShardStatus::kRemoved);
  EXPECT_EQ(*sharding::AddShard({}, &map), 2U);
}

TEST(DirectoryTest, ShardsAndOrdersAreBounded) {
  ShardMap map = MapOfShards(shards::kMaxShards);
  EXPECT_EQ(sharding::AddShard({}, &map).code(), Code::kReply);
  map.orders.resize(shards::kMaxOrders);
  EXPECT_EQ(sharding::AdmitOrder({0, 0}, 1, &map).code(), Code::kReply);
}

}  // namespace
}  // namespace metastore::test
