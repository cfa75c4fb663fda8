// Background work keeps up, in linear time and without starving anything.
#include "replica/jobs/scheduler.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "features/coordination/state/lock.h"
#include "features/coordination/state/token_store.h"
#include "server/dispatch/write_gate.h"
#include "tests/replica/jobs/job_node.h"
#include "tests/support/backlog.h"
#include "types/core/expiry_queue.h"
#include "types/core/logical_size.h"
#include "types/legacy/conversion.h"

namespace metastore::replica::jobs {
namespace {

using Strings = std::vector<std::string>;
using SchedulerTest = JobNodeTest;

TEST_F(SchedulerTest, AStepGrowsWithTheBacklogUpToALimit) {
  for (const auto& [backlog, deleted] :
       {std::pair{50, kUnit}, {320, 4 * kUnit}, {3000, kMaxShares * kUnit}}) {
    SetExpiring(backlog, 1);
    Tick(100);
    EXPECT_EQ(BacklogOf("expired_keys"), backlog);
    EXPECT_EQ(backlog - StoredKeys(), deleted);
    Ticks(200, 1);
    EXPECT_EQ(StoredKeys(), 0);
    EXPECT_EQ(BacklogOf("expired_keys"), 0U);
  }
}

TEST_F(SchedulerTest, AStepIsLimitedByTheDiskReadsOfThePreviousOne) {
  SetExpiring(3000, 1);
  const auto step = [this](uint64_t reads, int64_t ms) {
    const int64_t before = StoredKeys();
    node_.disk_reads += reads;
    Tick(ms);
    return before - StoredKeys();
  };
  EXPECT_EQ(step(1, 100), 2);
  EXPECT_EQ(step(0, 1), 16);
  EXPECT_EQ(step(kMaxStepReads / 2, 1), 32);
  EXPECT_EQ(step(4 * kMaxStepReads, 1), 8);
}

TEST_F(SchedulerTest, KeysThatShareAnExpiryTimeAreDeletedInLinearTime) {
  constexpr int kKeys = 4000;
  SetExpiring(kKeys, 1);
  EXPECT_LT(TombstonesSkippedBy([this] { Ticks(200, 1); }), 3U * kKeys);
  EXPECT_EQ(StoredKeys(), 0);
}

TEST_F(SchedulerTest, AnIdleSearchDoesNotWalkOverExpiryTimesThatWereRemoved) {
  Write({"SET", "stays", "v", "EX", "7200"});
  SetExpiring(500, 3'600'000);
  next_number_ = 0;
  WriteMany(500, [](const std::string& number) { return Strings{"PERSIST", number}; });
  EXPECT_EQ(TombstonesSkippedBy([this] { Ticks(5, 100); }), 0U);
}

TEST_F(SchedulerTest, ABacklogWithManyExpiryTimesDoesNotDelayALaterKey) {
  for (int ms = 1; ms <= 300; ++ms) SetExpiring(10, ms);
  Write({"SET", "timer", "v", "PX", "305"});
  Tick(310);
  EXPECT_FALSE(IsStored("timer"));
  EXPECT_GT(StoredKeys(), 2000);
}

TEST_F(SchedulerTest, ALargeBacklogDoesNotDelayOtherKeys) {
  SetExpiring(3000, 1);
  Write({"SET", "timer", "v", "PX", "5"});
  Write({"SET", "timer", "v", "PX", "5"}, /*db=*/1);
  Write({"SET", "later", "v", "PX", "12"});
  Tick(10);
  EXPECT_FALSE(IsStored("timer"));
  EXPECT_FALSE(IsStored("timer", 1));
  Tick(2);
  EXPECT_FALSE(IsStored("later"));
  EXPECT_GT(StoredKeys(), 2000);
}

TEST_F(SchedulerTest, OneHashGetsALargerShareWhenManyOfItsFieldsAreDue) {
  constexpr int kFields = 17'000;
  for (int first = 0; first < kFields; first += 500) {
    Strings words = {"HSETEX", "h", "PX", std::to_string(1 + first / 500), "FIELDS", "500"};
    for (int i = first; i < first + 500; ++i) words.insert(words.end(), {std::to_string(i), "v"});
    ASSERT_EQ(Write(words), ":1\r\n");
  }
  Write({"HSETEX", "small", "PX", "90", "FIELDS", "1", "f", "v"});
  Tick(100);
  EXPECT_EQ(BacklogOf("expired_fields"), kFields + 1U);
  EXPECT_EQ(machine_->expired_fields(), 2001U);
  EXPECT_FALSE(IsStored("small"));
  Ticks(20, 1);
  EXPECT_EQ(StoredKeys(), 0);
}

TEST_F(SchedulerTest, WritersThatOutrunTheLargestStepAreSlowed) {
  constexpr uint32_t kWritesPerStep = 2 * kMaxShares * kUnit;
  const SpaceLimit no_limit;
  server::WriteGate gate(&no_limit, &scheduler_.board());
  int64_t most = 0;
  int admitted_late = 0;
  for (int step = 0; step < 150; ++step) {
    if (!gate.HoldsWrites(0, now_ms_ * 1'000'000)) {
      SetExpiring(kWritesPerStep, 1);
      admitted_late += step >= 100 ? 1 : 0;
    }
    Tick(10);
    most = std::max(most, StoredKeys());
  }
  EXPECT_LT(most, 2 * kThrottleUnits * kUnit);
  EXPECT_GE(admitted_late, 10);
  Ticks(200, 10);
  EXPECT_EQ(StoredKeys(), 0);
  EXPECT_FALSE(HoldsWrites());
}

TEST_F(SchedulerTest, AFollowerProposesNothingButSlowsItsOwnWriters) {
  node_.may_propose = false;
  SetExpiring(2 * kThrottleUnits * kUnit, 1);
  const raft::Index applied = machine_->applied().index;
  Tick(100);
  EXPECT_EQ(machine_->applied().index, applied);
  EXPECT_EQ(BacklogOf("expired_keys"), 2 * kThrottleUnits * kUnit);
  // The leader deletes some keys, but more expire.
  for (int i = 0; i < 20 && !HoldsWrites(); ++i) {
    const types::ExpiredKey first = types::ExpiryQueue(types::ExpiryQueue::Of::kKeys)
                                        .Oldest(*engine_->NewView(now_ms_), 0, 1)
                                        .at(0);
    Write({"DEL", first.meta_key.substr(types::kMetaKeyHead)});
    SetExpiring(10, 1);
    Tick(100);
  }
  EXPECT_TRUE(HoldsWrites());
  // Without a leader nothing is deleted, and holding writes would not help.
  Ticks(kMaxStallNs / kMeasureIntervalNs + 2, 100);
  EXPECT_FALSE(HoldsWrites());
}

TEST_F(SchedulerTest, ActiveExpireNoStopsOnlyExpiry) {
  node_.active_expire = false;
  const Command push = [](const std::string& number) { return Strings{"RPUSH", "list", number}; };
  version_ = engine::kMovesScores;
  WriteMany(3000, push);
  version_ = engine::kMachineVersion;
  Configure({{"once-retention", "1"}});
  SetExpiring(5, 1);
  Write({"HSETEX", "h", "PX", "1", "FIELDS", "1", "f", "v"});
  Write({"SET", "large", std::string(100'000, 'x')});
  Write({"DEL", "large"});
  WriteMany(3000, [](const std::string& number) { return Strings{"RPUSH", "queue", number}; });
  Write({"LTRIM", "queue", "0", "0"});
  Write({"LOCK", "ACQUIRE", "lock", "me", "10"});
  Write({"ONCE", "token", "SET", "k", "v"});
  const std::vector<std::string_view> others = {"reclaim", "trim", "conversion", "locks", "tokens"};

  Tick(2500);
  for (const std::string_view job : others) EXPECT_GT(BacklogOf(job), 0U) << job;
  Ticks(50, 10);
  for (const std::string_view job : others) EXPECT_EQ(BacklogOf(job), 0U) << job;
  const std::unique_ptr<engine::View> view = engine_->NewView(now_ms_);
  EXPECT_FALSE(types::NeedsReclaim(*view));
  EXPECT_FALSE(types::NeedsConversion(*view));
  EXPECT_EQ(coordination::CountClaims(*view), 0U);
  EXPECT_EQ(coordination::TokenQueue::Read(*view).tokens, 0U);
  EXPECT_EQ(BacklogOf("expired_keys"), 5U);
  EXPECT_EQ(BacklogOf("expired_fields"), 1U);

  node_.active_expire = true;
  Ticks(2, 100);
  EXPECT_EQ(BacklogOf("expired_keys") + BacklogOf("expired_fields"), 0U);
}

TEST_F(SchedulerTest, EvictionDoesNotWaitForTheNextMeasurement) {
  WriteMany(100, [](const std::string& number) { return Strings{"SET", number, "v"}; });
  Tick(100);
  const int64_t limit = types::LogicalBytes(*engine_->NewView(0)) / 2;
  Configure({{"maxmemory", std::to_string(limit)}, {"maxmemory-policy", "allkeys-random"}});
  Tick(0);
  EXPECT_EQ(BacklogOf("eviction"), limit);
  Ticks(3, 0);
  EXPECT_LE(eviction_.used_bytes, limit);
  EXPECT_EQ(BacklogOf("eviction"), 0U);
}

TEST_F(SchedulerTest, AScanStepsOverNoTombstonesAfterARestEvenWhileWritesTrickle) {
  const auto scan = [this] {
    types::Scan(*engine_->NewView(0), 0, 0, 100, [](std::string_view, const types::Header&) {});
  };
  for (const bool trickles : {false, true}) {
    Write({"SET", "stays", "v"});
    SetExpiring(3000, 1);
    Ticks(200, 1);
    ASSERT_GE(TombstonesSkippedBy(scan), 3000U);
    Ticks(2, 500);
    EXPECT_GE(BacklogOf("tombstones"), 3000U);
    // RocksDB's own compactions may hold a file for a while.
    for (int i = 0; i < 100'000 && BacklogOf("tombstones") > 0; ++i) {
      if (trickles) Write({"SET", "stays", "v"}, /*db=*/1);
      Tick(500);
    }
    EXPECT_EQ(TombstonesSkippedBy(scan), 0U);
  }
}

TEST(ThrottleTest, AHoldIsBoundedAndASuspendedJobHoldsNothing) {
  Throttle throttle;
  int64_t hold_ns = 0;
  for (uint64_t i = 1; i < 30; ++i) hold_ns = throttle.NextHoldNs({100 + i, i}, 100, 0);
  EXPECT_EQ(hold_ns, kMaxHoldNs);
  EXPECT_EQ(throttle.NextHoldNs({200, 30, /*suspended=*/true}, 100, 0), 0);
}

}  // namespace
}  // namespace metastore::replica::jobs
