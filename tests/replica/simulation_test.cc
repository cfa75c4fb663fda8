#include "tests/replica/simulation.h"

#include <gtest/gtest.h>

#include <cstdlib>

#include "tests/support/sanitized.h"

namespace metastore::replica {
namespace {

uint64_t FromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

constexpr uint64_t kSeeds = test::kSanitized ? 15 : 40;

TEST(ReplicaSimulationTest, ALiveImportAppliesEachCommandOnce) {
  int64_t imported = 0;
  for (uint64_t seed = 1; seed <= FromEnvironment("SEEDS", 20); ++seed) {
    const SimulationResult result = RunSimulation({.seed = seed, .live_import = true});
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    imported += result.imported;
  }
  EXPECT_GT(imported, 100);
}

// SEED=n runs that one; SEEDS=n that many, from FIRST (1) on.
TEST(ReplicaSimulationTest, AcknowledgedIsKeptOnceAndReadsAreNeverStale) {
  uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", kSeeds);
  SimulationResult sum;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.nodes = seed % 4 == 0 ? 5 : seed % 7 == 0 ? 1 : 3;
    options.one_bad_clock = options.nodes > 1 && seed % 3 == 0;
    options.presence = seed % 2 == 0;
    SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    sum.acknowledged += result.acknowledged;
    sum.unknown += result.unknown;
    sum.refused += result.refused;
    sum.reads += result.reads;
    sum.crashes += result.crashes;
    sum.snapshots += result.snapshots;
  }
  std::printf(
      "seeds %llu..%llu: %d acknowledged, %d unknown, %d refused, %d reads, %d crashes, "
      "%d snapshots\n",
      static_cast<unsigned long long>(first), static_cast<unsigned long long>(first + count - 1),
      sum.acknowledged, sum.unknown, sum.refused, sum.reads, sum.crashes, sum.snapshots);
  if (count > 10) {
    // The run must have met what it is for.
    EXPECT_GT(sum.acknowledged, 100);
    EXPECT_GT(sum.unknown, 0);
    EXPECT_GT(sum.reads, 100);
    EXPECT_GT(sum.crashes, 10);
    EXPECT_GT(sum.snapshots, 0);
  }
}

TEST(ReplicaSimulationTest, SubscribersHearEachAcknowledgedMessageOnceAndInOneOrder) {
  int early = 0;
  const uint64_t first = FromEnvironment("FIRST", 1);
  const uint64_t count = FromEnvironment("SEEDS", kSeeds);
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options = {.seed = seed, .nodes = seed % 4 == 0 ? 5 : 3, .messages = true};
    options.compaction = seed % 3 == 0;
    options.changes = seed % 8 == 0;
    options.founders = options.changes ? 1 + static_cast<int>(seed % 3) : 0;
    const SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    early += result.early_messages;
  }
  std::printf("%d messages were heard before they were applied\n", early);
  // A shorter run checks the same rules, but need not meet so many early messages.
  if (count >= kSeeds) {
    EXPECT_GT(early, 100);
  }
}

TEST(ReplicaSimulationTest, TheJudgeSeesMessagesThatNotAllVotersHeld) {
  SimulationResult result;
  for (uint64_t seed = 1; seed <= 200 && result.ok; ++seed) {
    result =
        RunSimulation({.seed = seed, .compaction = false, .messages = true, .claim_to_hold = true});
  }
  EXPECT_NE(result.failure.find("heard"), std::string::npos) << result.failure;
}

TEST(ReplicaSimulationTest, ALeaseOutlastsNoElectionAfterAPause) {
  for (uint64_t seed = 1; seed <= FromEnvironment("SEEDS", 10); ++seed) {
    const SimulationResult result = RunSimulation({.seed = seed, .lease_races = true});
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
  }
}

TEST(ReplicaSimulationTest, ALeaseOutlastsNoElectionAfterConnectionsAreClosed) {
  for (uint64_t seed = 1; seed <= FromEnvironment("SEEDS", 10); ++seed) {
    const SimulationResult result = RunSimulation({.seed = seed, .rejected_leaders = true});
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
  }
}

TEST(ReplicaSimulationTest, TheSameHoldsWhileNodesComeAndGo) {
  uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", kSeeds);
  SimulationResult sum;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.nodes = 5;
    options.founders = seed % 3 == 0 ? 1 : 3;
    options.changes = true;
    options.steps = 12000;
    SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    sum.acknowledged += result.acknowledged;
    sum.snapshots += result.snapshots;
    sum.changes += result.changes;
    sum.removed += result.removed;
  }
  std::printf("seeds %llu..%llu: %d acknowledged, %d snapshots, %d changes, %d nodes removed\n",
              static_cast<unsigned long long>(first),
              static_cast<unsigned long long>(first + count - 1), sum.acknowledged, sum.snapshots,
              sum.changes, sum.removed);
  if (count > 10) {
    EXPECT_GT(sum.acknowledged, 100);
    EXPECT_GT(sum.snapshots, 0);
    EXPECT_GT(sum.changes, 100);
    EXPECT_GT(sum.removed, 20);
  }
}

TEST(ReplicaSimulationTest, CollectionsAreTheSameEverywhereAndHoldWhatWasAcknowledged) {
  uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", kSeeds);
  SimulationResult sum;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.collections = true;
    options.change_stream = seed % 3 == 1;
    options.bounded_changes = seed % 6 == 4;
    options.nodes = seed % 4 == 0 ? 5 : seed % 7 == 0 ? 1 : 3;
    options.changes = seed % 5 == 0;
    options.steps = seed % 3 == 0 ? 15000 : 6000;
    SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    sum.acknowledged += result.acknowledged;
    sum.unknown += result.unknown;
    sum.refused += result.refused;
    sum.reads += result.reads;
    sum.crashes += result.crashes;
    sum.snapshots += result.snapshots;
    sum.expired_keys += result.expired_keys;
    sum.expired_fields += result.expired_fields;
    sum.evicted_keys += result.evicted_keys;
    sum.recorded_changes += result.recorded_changes;
    sum.conversions += result.conversions;
    sum.reclaims += result.reclaims;
    sum.keys += result.keys;
    sum.spread += result.spread;
  }
  std::printf(
      "seeds %llu..%llu: %d acknowledged, %d unknown, %d refused, %d reads, %d crashes, "
      "%d snapshots, %llu keys and %llu fields expired, %d reclaims, %lld keys in the end, "
      "%lld spread\n",
      static_cast<unsigned long long>(first), static_cast<unsigned long long>(first + count - 1),
      sum.acknowledged, sum.unknown, sum.refused, sum.reads, sum.crashes, sum.snapshots,
      static_cast<unsigned long long>(sum.expired_keys),
      static_cast<unsigned long long>(sum.expired_fields), sum.reclaims,
      static_cast<long long>(sum.keys), static_cast<long long>(sum.spread));
  if (count > 10) {
    EXPECT_GT(sum.acknowledged, 100);
    EXPECT_GT(sum.unknown, 0);
    EXPECT_GT(sum.reads, 100);
    EXPECT_GT(sum.crashes, 10);
    EXPECT_GT(sum.snapshots, 0);
    EXPECT_GT(sum.recorded_changes, 0u);
    EXPECT_GT(sum.expired_keys, 100u);
    EXPECT_GT(sum.expired_fields, 100u);
    EXPECT_GT(sum.evicted_keys, 0U);
    EXPECT_GT(sum.conversions, 0);
    EXPECT_GT(sum.reclaims, 10);
    EXPECT_GT(sum.spread, 10);
  }
}

TEST(ReplicaSimulationTest, AReplicaOnRocksDbThatIsKilledHoldsTheSameAndAnswersTheSame) {
  uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", 4);
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.collections = true;
    options.witness = true;
    options.change_stream = seed % 3 == 2;
    options.steps = 15000;
    options.nodes = seed % 4 == 0 ? 1 : 3;
    options.changes = seed % 5 == 0;
    SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
  }
}

TEST(ReplicaSimulationTest, IndexesAgreeWithDocumentsAndFiltersKeepTheirItems) {
  const uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  const uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", 6);
  SimulationResult sum;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.collections = options.modules = true;
    options.witness = seed % 3 == 0;
    options.change_stream = seed % 3 == 1;
    options.changes = seed % 5 == 0;
    const SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    sum.snapshots += result.snapshots;
    sum.index_builds += result.index_builds;
    sum.index_matches += result.index_matches;
  }
  std::printf("%d snapshots, %d steps of index builds, %llu matches\n", sum.snapshots,
              sum.index_builds, static_cast<unsigned long long>(sum.index_matches));
  if (count > 5) {
    EXPECT_GT(sum.snapshots, 0);
    EXPECT_GT(sum.index_builds, 0);
    EXPECT_GT(sum.index_matches, 100U);
  }
}

TEST(ReplicaSimulationTest, DamagedStatesAreRepairedWithoutAnOperatorOrALostWrite) {
  const uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  const uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", 15);
  SimulationResult sum;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.damage = true;
    options.nodes = seed % 4 == 0 ? 5 : seed % 7 == 0 ? 2 : 3;
    options.collections = seed % 5 == 0;
    options.presence = seed % 5 == 1;
    // Otherwise a majority is often down, and little is written.
    options.crashes = seed % 3 == 0;
    options.steps = 10000;
    const SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    sum.acknowledged += result.acknowledged;
    sum.repairs += result.repairs;
    sum.damaged_majorities += result.damaged_majorities;
    sum.stateless_leaders += result.stateless_leaders;
  }
  std::printf("%d acknowledged, %d repairs, %d damaged majorities, %d leaders without a state\n",
              sum.acknowledged, sum.repairs, sum.damaged_majorities, sum.stateless_leaders);
  if (count > 10) {
    EXPECT_GT(sum.acknowledged, 100);
    EXPECT_GT(sum.repairs, 20);
    EXPECT_GT(sum.damaged_majorities, 5);
    EXPECT_GT(sum.stateless_leaders, 0);
  }
}

TEST(ReplicaSimulationTest, DamagedLogsAreDiscardedWithoutAnOperatorOrALostWrite) {
  const uint64_t first = FromEnvironment("SEED", FromEnvironment("FIRST", 1));
  const uint64_t count = std::getenv("SEED") != nullptr ? 1 : FromEnvironment("SEEDS", 15);
  int damaged_turns = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.log_damage = true;
    options.nodes = seed % 4 == 0 ? 5 : 3;
    options.changes = seed % 5 == 0;
    options.crashes = seed % 2 == 1;
    const SimulationResult result = RunSimulation(options);
    ASSERT_TRUE(result.ok) << "seed " << seed << ": " << result.failure;
    damaged_turns += result.turns_with_damaged_log;
  }
  EXPECT_TRUE(damaged_turns > 100 || count < 10) << damaged_turns;
}

TEST(ReplicaSimulationTest, TheSameSeedGivesTheSameRun) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    options.damage = seed == 2;
    options.changes = seed == 3;
    options.collections = seed == 4;
    EXPECT_EQ(RunSimulation(options).fingerprint, RunSimulation(options).fingerprint)
        << "seed " << seed;
  }
}

// Some seed up to `seeds` must show the fault that `plant` plants.
void ExpectSeen(void (*plant)(SimulationOptions*), uint64_t seeds) {
  if (test::kSanitized) GTEST_SKIP() << "the release build looks for it";
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    SimulationOptions options;
    options.seed = seed;
    plant(&options);
    SimulationResult result = RunSimulation(options);
    if (result.ok) continue;
    std::printf("seed %llu: %s\n", static_cast<unsigned long long>(seed), result.failure.c_str());
    return;
  }
  ADD_FAILURE() << "no seed of " << seeds << " shows it";
}

TEST(ReplicaSimulationTest, TheJudgeSeesReadsThatDoNotAskForAReadPoint) {
  ExpectSeen([](SimulationOptions* options) { options->break_reads = true; }, 20);
}

TEST(ReplicaSimulationTest, TheJudgeSeesMessagesHandledBeforeTheClockIsReadAfterAPause) {
  ExpectSeen([](SimulationOptions* options) { options->lease_races = options->late_clock = true; },
             200);
}

TEST(ReplicaSimulationTest, TheJudgeSeesPromisesThatEndWithTheConnection) {
  ExpectSeen(
      [](SimulationOptions* options) {
        options->rejected_leaders = options->trust_disconnections = true;
      },
      200);
}

TEST(ReplicaSimulationTest, TheJudgeSeesKeysExpiredByTheReadersOwnClock) {
  ExpectSeen([](SimulationOptions* options) { options->expire_by_own_clock = true; }, 20);
}

TEST(ReplicaSimulationTest, TheJudgeSeesASnapshotWithoutTheSessions) {
  ExpectSeen([](SimulationOptions* options) { options->forget_sessions = true; }, 400);
}

TEST(ReplicaSimulationTest, TheJudgeSeesAnAnswerThatTheStateMachineGivesAgain) {
  ExpectSeen([](SimulationOptions* options) { options->answer_twice = true; }, 20);
}

// Exits as a node does that notices the harm before the judge.
void ExitAtFirstFailure(RepairFault fault) {
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    const SimulationResult result =
        RunSimulation({.seed = seed, .crashes = false, .damage = true, .repair_fault = fault});
    if (result.ok) continue;
    std::fputs(result.failure.c_str(), stderr);
    std::_Exit(1);
  }
}

TEST(ReplicaSimulationTest, TheJudgeSeesEachMistakeInARepair) {
  if (test::kSanitized) GTEST_SKIP() << "the release build looks for it";
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_DEATH(ExitAtFirstFailure(RepairFault::kDiscardsLog),
               "is lost|differ|older copy|committed");
  EXPECT_DEATH(ExitAtFirstFailure(RepairFault::kSendsUnverifiedState), "hold different bytes");
  EXPECT_DEATH(ExitAtFirstFailure(RepairFault::kHidesDamage), "no progress");
  EXPECT_DEATH(ExitAtFirstFailure(RepairFault::kNeverCampaigns), "no progress");
}

TEST(ReplicaSimulationTest, TheJudgeOfCollectionsSeesReadsThatDoNotAskForAReadPoint) {
  ExpectSeen(
      [](SimulationOptions* options) {
        options->collections = true;
        options->break_reads = true;
      },
      20);
}

TEST(ReplicaSimulationTest, TheJudgeOfCollectionsSeesASnapshotWithoutTheSessions) {
  ExpectSeen(
      [](SimulationOptions* options) {
        options->collections = true;
        options->forget_sessions = true;
      },
      200);
}

TEST(ReplicaSimulationTest, TheJudgeOfCollectionsSeesARowThatASnapshotLacks) {
  ExpectSeen(
      [](SimulationOptions* options) {
        options->collections = true;
        options->lose_rows = true;
      },
      20);
}

TEST(ReplicaSimulationTest, TheJudgeOfCollectionsSeesASearchForWhatIsDueThatBeginsTooLate) {
  ExpectSeen(
      [](SimulationOptions* options) {
        options->collections = true;
        options->free_floors = true;
      },
      20);
}

}  // namespace
}  // namespace metastore::replica
