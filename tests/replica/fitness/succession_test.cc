#include "replica/fitness/succession.h"

#include <gtest/gtest.h>

#include <vector>

namespace metastore::replica {
namespace {

using enum Condition;
using Action = Succession::Action;

constexpr int64_t kStepNs = 100'000'000;
constexpr Succession::Timing kTiming = {.step_ns = kStepNs, .urgent_ns = 5 * kStepNs};
constexpr int kNever = 100'000;

Fitness Member(Condition condition = kFit, uint32_t priority = 100, uint32_t links = 2) {
  return {.condition = condition, .working_links = links, .placement = {priority}};
}
Candidate Ready(raft::NodeId id, Fitness fitness) { return {id, std::move(fitness), 10, true}; }

struct Outcome {
  int steps = kNever;
  raft::NodeId successor = raft::kNoNode;
  Action action = Action::kStay;
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

Outcome Lead(const Fitness& own, const std::vector<Candidate>& others, Succession* rule) {
  for (int step = 1; step < kNever; ++step) {
    const auto [successor, action] = rule->Lead(own, others, kTiming);
    if (action != Action::kStay) return {step, successor->id, action};
  }
  return {};
}
Outcome Lead(const Fitness& own, const std::vector<Candidate>& others) {
  Succession rule;
  return Lead(own, others, &rule);
}

TEST(SuccessionTest, ALeaderStaysAmongEquals) {
  for (const Condition condition : {kUnable, kDiskFull, kSick, kSlow, kFit}) {
    for (const uint32_t priority : {0, 100}) {
      const Fitness equal = Member(condition, priority);
      EXPECT_EQ(Lead(equal, {Ready(2, equal), Ready(3, equal)}), Outcome());
    }
  }
}

TEST(SuccessionTest, MembersRankBySicknessThenLinksThenSpeedThenPriority) {
  const Outcome to_three = {30, 3, Action::kTransfer};
  EXPECT_EQ(Lead(Member(kSick, 1), {Ready(2, Member(kSick)), Ready(3, Member(kFit, 0, 1))}),
            to_three);
  EXPECT_EQ(Lead(Member(kFit, 1, 1), {Ready(3, Member(kSlow))}), to_three);
  EXPECT_EQ(Lead(Member(kSlow, 1), {Ready(3, Member(kFit, 0))}), to_three);
  EXPECT_EQ(Lead(Member(kFit, 1, 1), {Ready(2, Member(kFit, 1, 1)), Ready(3, Member(kFit, 0))}),
            to_three);
  EXPECT_EQ(Lead(Member(kFit, 0), {Ready(2, Member(kFit, 50)), Ready(3, Member(kFit, 10))}),
            to_three);
  EXPECT_EQ(Lead(Member(kFit, 1000), {Ready(2, Member(kFit, 0))}), Outcome());
}

TEST(SuccessionTest, AFullDiskIsUrgentAndAnUnableLeaderResignsToTheLongestLog) {
  EXPECT_EQ(Lead(Member(kDiskFull), {Ready(2, Member())}), (Outcome{5, 2, Action::kTransfer}));
  EXPECT_EQ(Lead(Member(kUnable), {{2, Member(kFit, 1), 7, false},
                                   {3, Member(kFit, 0), 8, false},
                                   {4, Member(kUnable), 9, false}}),
            (Outcome{5, 3, Action::kResign}));
}

TEST(SuccessionTest, AMemberThatIsBehindIsNeitherChosenNorAReasonToTransfer) {
  const std::vector<Candidate> others = {{2, Member(kFit, 1), 10, false}, Ready(3, Member())};
  EXPECT_EQ(Succession().Lead(Member(), others, kTiming).successor->id, 3u);
  EXPECT_EQ(Lead(Member(), others), Outcome());
}

TEST(SuccessionTest, BriefSlownessCausesNoTransfer) {
  Succession rule;
  const std::vector<Candidate> others = {Ready(2, Member())};
  for (int step = 0; step < 6000; ++step) {
    const Fitness own = Member(step % 50 < 20 ? kSlow : kFit);
    ASSERT_EQ(rule.Lead(own, others, kTiming).action, Action::kStay) << step;
  }
}

TEST(SuccessionTest, SlownessThatFollowsTheLeaderMovesItEverMoreRarely) {
  Fitness last_leader = Member();
  std::vector<int> waits;
  for (int leader = 0; leader < 6; ++leader) {
    Succession rule;
    rule.Follow(&last_leader);
    waits.push_back(Lead(Member(kSlow), {Ready(2, Member())}, &rule).steps / 10);
    last_leader.patience_ns = rule.next_patience_ns();
  }
  EXPECT_EQ(waits, (std::vector<int>{3, 24, 192, 1536, 3600, 3600}));

  Succession rule;
  rule.Follow(&last_leader);
  EXPECT_EQ(Lead(Member(kFit, 0), {Ready(2, Member())}, &rule).steps, 30);
  EXPECT_EQ(Lead(Member(), {Ready(2, Member())}, &rule), Outcome());
  EXPECT_LE(Lead(Member(kSlow), {Ready(2, Member())}, &rule).steps, 31);
}

TEST(SuccessionTest, ALeaderThatWasSlowIsOnProbationForLongerEachTime) {
  constexpr int64_t kMinuteNs = 60'000'000'000;
  Succession rule;
  Succession::Timing timing = kTiming;
  const auto probation_minutes = [&](const Fitness& own) {
    const std::vector others = {Ready(2, Member())};
    while (rule.Lead(own, others, timing).action == Action::kStay) continue;
    int minutes = 0;
    for (; rule.IsOnProbation(timing.now_ns); timing.now_ns += kMinuteNs) ++minutes;
    return minutes;
  };
  EXPECT_EQ(probation_minutes(Member(kFit, 0)), 0);
  for (const int minutes : {1, 8, 60, 60}) EXPECT_EQ(probation_minutes(Member(kSick, 1)), minutes);
  timing.now_ns += 61 * kMinuteNs;
  EXPECT_EQ(probation_minutes(Member(kSlow)), 1);
}

TEST(SuccessionTest, OnlyAWorseConditionOrPriorityZeroDefersAnElection) {
  const auto deferral = [](const Fitness& own, const Fitness& other) {
    return Succession::DeferralOf(own, std::vector{Ready(2, other)});
  };
  EXPECT_EQ(deferral(Member(kUnable), Member(kSick, 0)), raft::Deferral::kLong);
  EXPECT_EQ(deferral(Member(kSlow), Member(kFit, 0)), raft::Deferral::kBrief);
  EXPECT_EQ(deferral(Member(kFit, 0), Member()), raft::Deferral::kBrief);
  EXPECT_EQ(deferral(Member(kFit, 0), Member(kFit, 0)), raft::Deferral::kNone);
  EXPECT_EQ(deferral(Member(kUnable, 0), Member(kUnable)), raft::Deferral::kNone);
  EXPECT_EQ(deferral(Member(kFit, 200, 1), Member()), raft::Deferral::kNone);
}

}  // namespace
}  // namespace metastore::replica
