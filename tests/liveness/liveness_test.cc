#include "tests/liveness/liveness.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <vector>

#include "base/log.h"
#include "tests/liveness/retries.h"
#include "tests/support/sanitized.h"

namespace metastore::replica {
namespace {

uint64_t Setting(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// SEED=n runs that seed and shows the nodes' logs. SEEDS=n runs that many, from FIRST on.
TEST(LivenessSimulationTest, AHealedMajorityAnswersEveryRequestAndDrainsEveryBacklog) {
  const uint64_t only = Setting("SEED", 0);
  const uint64_t first = only != 0 ? only : Setting("FIRST", 1);
  const uint64_t count = only != 0 ? 1 : Setting("SEEDS", test::kSanitized ? 40 : 400);
  CHECK_OK(log::SetLevel(only != 0 ? "info" : "critical"));
  LivenessResult sum;
  std::map<std::string, std::vector<std::string>> seeds_by_violation;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    const LivenessResult result = RunLivenessSimulation(seed);
    for (const std::string& violation : result.violations) {
      seeds_by_violation[violation].push_back(fmt::format("seed {}: {}", seed, result.conditions));
    }
    sum.answered += result.answered;
    sum.scripts += result.scripts;
    sum.snapshots += result.snapshots;
    sum.failovers += result.failovers;
    sum.slow_replies += result.slow_replies;
    sum.sick_leaders += result.sick_leaders;
    sum.outages += result.outages;
    sum.stops += result.stops;
  }
  CHECK_OK(log::SetLevel("info"));
  for (const auto& [violation, seeds] : seeds_by_violation) {
    std::string examples;
    for (size_t i = 0; i < std::min<size_t>(seeds.size(), 8); ++i) examples += "\n  " + seeds[i];
    ADD_FAILURE() << violation << " in " << seeds.size() << " seeds" << examples;
  }
  fmt::print(
      "seeds {}..{}: {} replies, {} of them slow, {} scripts, {} snapshots, {} failovers, {} sick "
      "leaders, {} outages, {} allowed stops\n",
      first, first + count - 1, sum.answered, sum.slow_replies, sum.scripts, sum.snapshots,
      sum.failovers, sum.sick_leaders, sum.outages, sum.stops);
  if (count < 40) return;
  EXPECT_GT(sum.slow_replies, 0);
  EXPECT_GT(sum.scripts, 0);
  EXPECT_GT(sum.snapshots, 0);
  EXPECT_GT(sum.failovers, 0);
  EXPECT_GT(sum.sick_leaders, 0);
  EXPECT_GT(sum.outages, 0);
  EXPECT_GT(sum.stops, 0);
}

TEST(LivenessSimulationTest, ItFindsSickLeadersThatStayWhenProbesAreDropped) {
  CHECK_OK(log::SetLevel("critical"));
  std::set<std::string> missing = {"frames above", "loses channel", "loses everything",
                                   "runs every"};
  for (uint64_t seed = 1; seed <= 400 && !missing.empty(); ++seed) {
    const LivenessResult result = RunLivenessSimulation(seed, /*drops_probes=*/true);
    if (!result.violations.contains("a sick member leads for too long")) continue;
    std::erase_if(missing, [&result](const std::string& fault) {
      return result.conditions.find(fault) != std::string::npos;
    });
  }
  CHECK_OK(log::SetLevel("info"));
  EXPECT_EQ(missing, std::set<std::string>());
}

// Rare conditions: three split votes in a row between distant nodes, a link on which one append
// takes minutes, and elections among restarted nodes with slow disks or a distant peer.
TEST(LivenessSimulationTest, SplitVotesAndBackloggedLinksCauseNoErrors) {
  CHECK_OK(log::SetLevel("critical"));
  for (const uint64_t seed : {1215, 46289, 65873, 95733, 96061, 96850, 98029, 99402}) {
    EXPECT_EQ(RunLivenessSimulation(seed).violations, std::set<std::string>()) << seed;
  }
  CHECK_OK(log::SetLevel("info"));
}

TEST(LivenessSimulationTest, ALeaderWhoseMessagesAreLostFindsNobodyElseAway) {
  CHECK_OK(log::SetLevel("critical"));
  for (const uint64_t seed : {2835, 5401, 414818725}) {
    EXPECT_EQ(RunLivenessSimulation(seed).violations, std::set<std::string>()) << seed;
  }
  CHECK_OK(log::SetLevel("info"));
}

RetryResults RunRetrySeeds(uint64_t first, uint64_t count, bool is_unprotected) {
  CHECK_OK(log::SetLevel(count == 1 ? "info" : "critical"));
  RetryResults results;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    RunRetrySimulation(seed, is_unprotected, &results);
  }
  CHECK_OK(log::SetLevel("info"));
  for (const auto& [event, sum] : results) {
    fmt::print("{:<16} {:>5} times: {:>6} attempts abandoned, {:>5} writes doubled, {:>4} late\n",
               event, sum.runs, sum.abandoned, sum.doubled, sum.late);
  }
  return results;
}

TEST(RetrySimulationTest, NoAbandonedAttemptTakesEffectBeyondTheBound) {
  const uint64_t count = Setting("SEEDS", test::kSanitized ? 33 : 220);
  for (const auto& [event, sum] : RunRetrySeeds(Setting("FIRST", 1), count, false)) {
    EXPECT_EQ(sum.violations, std::set<std::string>()) << event;
    if (event == "transfer") {
      EXPECT_EQ(sum.doubled, 0) << event;
    }
  }
}

TEST(RetrySimulationTest, ItFindsLateAndDoubledWritesWithoutTheProtection) {
  RetryResults results = RunRetrySeeds(1, 110, /*is_unprotected=*/true);
  for (const char* event : {"paused leader", "paused follower", "partition", "held forwards"}) {
    EXPECT_GT(results[event].late, 0) << event;
  }
  for (const char* event : {"transfer", "lost quorum"})
    EXPECT_GT(results[event].doubled, 0) << event;
}

}  // namespace
}  // namespace metastore::replica
