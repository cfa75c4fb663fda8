#include "replica/fitness/diagnosis.h"

#include <gtest/gtest.h>

namespace metastore::replica {
namespace {

using wire::Channel;

constexpr int64_t kMs = 1'000'000;

// Node 1 of three, which starts out as a healthy leader.
class DiagnosisTest : public testing::Test {
 protected:
  DiagnosisTest() {
    for (const raft::NodeId id : {2, 3}) links_[id] = {.stalled_in = 0, .fitness = Fitness()};
  }

  Diagnosis Diagnosed() const { return Diagnose({{1, 2, 3}, {}, {}, {}}, links_, vitals_); }
  void Report(raft::NodeId id, Resource resource, int64_t ms) {
    Fitness fitness;
    fitness.delays_ns[resource] = ms * kMs;
    links_[id].fitness = fitness;
  }
  // Its name, followed by an exclamation mark if it fails the probes.
  std::string RaisedAlarm() const {
    const Diagnosis diagnosis = Diagnosed();
    const std::optional<Alarm> alarm =
        diagnosis.link_alarm ? diagnosis.link_alarm : diagnosis.slow_alarm;
    return alarm ? alarm->name + (alarm->fails_probes ? "!" : "") : "";
  }

  Links links_;
  Vitals vitals_ = {.self = 1, .leader = 1, .hung_ns = 300 * kMs};
};

TEST_F(DiagnosisTest, ADiskIsSlowOnlyComparedWithAMajority) {
  vitals_.syncs = {200 * kMs, 200 * kMs};
  EXPECT_EQ(Diagnosed().condition, Condition::kSick);
  EXPECT_EQ(RaisedAlarm(), "member_slow!");
  Report(2, kSyncs, 150);
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
  EXPECT_EQ(RaisedAlarm(), "");
}

TEST_F(DiagnosisTest, ASomewhatSlowerDiskLosesLeadershipButPassesItsProbes) {
  vitals_.syncs = {10 * kMs, 10 * kMs};
  EXPECT_EQ(Diagnosed().condition, Condition::kSlow);
  EXPECT_EQ(RaisedAlarm(), "");
}

TEST_F(DiagnosisTest, OldSyncsOnlyKeepAFollowerFromBeingChosen) {
  vitals_.syncs = {200 * kMs, 200 * kMs};
  vitals_.idle_ns = 60'000 * kMs;
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
  vitals_.leader = 2;
  EXPECT_EQ(Diagnosed().condition, Condition::kSlow);
  EXPECT_EQ(RaisedAlarm(), "");
}

TEST_F(DiagnosisTest, ADiskHangsOnlyIfTheOthersDoNot) {
  vitals_.syncing_ns = 1000 * kMs;
  EXPECT_EQ(Diagnosed().condition, Condition::kUnable);
  EXPECT_EQ(RaisedAlarm(), "member_slow!");
  for (const raft::NodeId id : {2, 3}) Report(id, kSyncs, 700);
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
}

TEST_F(DiagnosisTest, MembersWithoutAReportAreAssumedToNeedARound) {
  for (const raft::NodeId id : {2, 3}) links_[id].fitness.reset();
  vitals_.syncs = {200 * kMs, 200 * kMs};
  vitals_.round_ns = 200 * kMs;
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
}

TEST_F(DiagnosisTest, LateMessagesAreBlamedOnTheMemberWhoseLinksAreAllLate) {
  links_[2].lateness = {40 * kMs, 40 * kMs};
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
  links_[3].lateness = {40 * kMs, 40 * kMs};
  EXPECT_EQ(Diagnosed().condition, Condition::kSick);
  EXPECT_EQ(RaisedAlarm(), "member_slow!");
}

TEST_F(DiagnosisTest, AnApplyBacklogMakesAMemberSlowUnlessAllAreOverloaded) {
  vitals_.apply_lag_ns = 8000 * kMs;
  EXPECT_EQ(Diagnosed().condition, Condition::kSlow);
  Report(2, kApply, 600);
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
}

TEST_F(DiagnosisTest, AMemberThatIsDownRaisesNoAlarm) {
  links_[2] = {};
  EXPECT_EQ(Diagnosed().condition, Condition::kFit);
  EXPECT_EQ(Diagnosed().working_links, 1u);
  EXPECT_EQ(RaisedAlarm(), "");
}

TEST_F(DiagnosisTest, ALinkToALearnerRaisesAnAlarmButDoesNotCountForLeadership) {
  links_[4] = {.stalled_in = 0};
  links_[5] = {.stalled_in = BitOf(Channel::kForward)};
  const Diagnosis diagnosis = Diagnose({{1, 2, 3}, {}, {4, 5}, {}}, links_, vitals_);
  EXPECT_EQ(diagnosis.working_links, 2u);
  EXPECT_TRUE(diagnosis.link_alarm.has_value());
}

TEST_F(DiagnosisTest, ALeaderFailsItsProbesWhenItsEntriesReachNoMajority) {
  links_[2].stalled_out = BitOf(Channel::kAppend);
  EXPECT_EQ(RaisedAlarm(), "link_stalled");
  links_[3].stalled_out = BitOf(Channel::kAppend);
  EXPECT_EQ(Diagnosed().condition, Condition::kUnable);
  EXPECT_EQ(RaisedAlarm(), "link_stalled!");
  EXPECT_NE(
      Diagnosed().link_alarm.value_or(Alarm()).message.find("entries to node 2, entries to node 3"),
      std::string::npos);
}

TEST_F(DiagnosisTest, AFollowerFailsItsProbesOnlyForConnectionsThatItsClientsNeed) {
  vitals_.leader = 2;
  links_[2].stalled_in = BitOf(Channel::kForward);
  EXPECT_EQ(RaisedAlarm(), "link_stalled");
  links_[2].stalled_out = BitOf(Channel::kForward);
  EXPECT_EQ(RaisedAlarm(), "link_stalled!");
}

TEST_F(DiagnosisTest, AFaultThatAllMembersShareFailsNoProbeWhileWritesPass) {
  for (const raft::NodeId id : {2, 3}) {
    links_[id].stalled_in = BitOf(Channel::kSnapshot);
    links_[id].fitness = Fitness{.condition = Condition::kUnable};
  }
  EXPECT_EQ(RaisedAlarm(), "link_stalled");
  vitals_.leader = 2;
  EXPECT_EQ(RaisedAlarm(), "link_stalled");
  links_[2].fitness = Fitness();
  EXPECT_EQ(RaisedAlarm(), "link_stalled!");
}

TEST_F(DiagnosisTest, APeerIsSickIfTheOthersCouldNotRelyOnIt) {
  using enum Condition;
  const auto is_sick = [this](const Fitness& fitness) {
    return IsSickPeer({.stalled_in = 0, .fitness = fitness}, Diagnosed());
  };
  for (const Condition condition : {kDiskFull, kSlow, kFit}) EXPECT_FALSE(is_sick({condition, 2}));
  for (const Condition condition : {kUnable, kSick}) EXPECT_TRUE(is_sick({condition, 2}));
  EXPECT_TRUE(is_sick({kFit, 1}));
  EXPECT_TRUE(is_sick({.working_links = 2, .delays_ns = {0, 5000 * kMs, 0}}));
  EXPECT_TRUE(is_sick({.condition = kSlow, .working_links = 2, .delays_ns = {0, 0, 6000 * kMs}}));
  EXPECT_FALSE(is_sick({.working_links = 2, .delays_ns = {0, 0, 6000 * kMs}}));
  EXPECT_TRUE(IsSickPeer({}, Diagnosed()));
  EXPECT_FALSE(IsSickPeer({.stalled_in = 0, .is_unprobed = true}, Diagnosed()));
}

// Feeds 20 probes per second for 10 s from a clock that is an hour behind.
template <class ExtraNs>
Delay LatenessOf(ExtraNs extra_ns) {
  Lateness lateness;
  for (int64_t probe = 0; probe < 200; ++probe) {
    lateness.Add(3'600'000 * kMs + extra_ns(probe), probe * 50 * kMs);
  }
  return lateness.Get();
}

TEST(LatenessTest, DistanceAndOnePauseDoNotCountButRecurringWaitsDo) {
  EXPECT_EQ(LatenessOf([](int64_t) { return 300 * kMs; }).high_ns, 0);
  const Delay paused =
      LatenessOf([](int64_t probe) { return probe >= 95 && probe < 105 ? 500 * kMs : 0; });
  EXPECT_EQ(paused.low_ns, 0);
  EXPECT_GT(paused.high_ns, 0);
  EXPECT_EQ(LatenessOf([](int64_t probe) { return probe % 10 * 10 * kMs; }).low_ns, 45 * kMs);
}

}  // namespace
}  // namespace metastore::replica
