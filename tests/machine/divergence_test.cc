#include "machine/divergence.h"

#include <gtest/gtest.h>

namespace metastore::replica {
namespace {

constexpr raft::Index kOne = kDigestInterval, kTwo = 2 * kDigestInterval;
const raft::Membership kThree{{1, 2, 3}, {}, {}};

TEST(DivergenceTest, TheLeaderSaysItsNewestPointOnceAndAFollowerAnswersWhenItIsThere) {
  DivergenceWatch leader, follower;
  leader.Ask();
  EXPECT_TRUE(leader.TakeReports().empty());
  leader.OnApplied({kOne, 11});
  leader.OnApplied({kTwo, 22});
  leader.Ask();
  EXPECT_EQ(leader.TakeReports(), std::vector<DigestPoint>({{kTwo, 22}}));
  leader.Ask();
  EXPECT_TRUE(leader.TakeReports().empty());

  follower.OnApplied({kOne, 11});
  follower.OnReport(1, {kTwo, 22});
  EXPECT_TRUE(follower.TakeReports().empty());
  follower.OnApplied({kTwo, 22});
  EXPECT_EQ(follower.TakeReports(), std::vector<DigestPoint>({{kTwo, 22}}));
  EXPECT_EQ(follower.Judge(kThree, 2).compared, kTwo);
  EXPECT_TRUE(follower.Judge(kThree, 2).differing.empty());
}

TEST(DivergenceTest, TheOneThatDiffersFromAMajorityIsWrongAndTheOthersAreNot) {
  DivergenceWatch right, wrong;
  right.OnApplied({kOne, 11});
  right.OnReport(2, {kOne, 11});
  right.OnReport(3, {kOne, 99});
  EXPECT_EQ(right.Judge(kThree, 1).differing, std::set<raft::NodeId>({3}));
  EXPECT_FALSE(right.Judge(kThree, 1).wrong);
  EXPECT_EQ(right.Judge(kThree, 1).refuted, std::set<raft::NodeId>({3}));

  wrong.OnReport(1, {kOne, 11});
  wrong.OnApplied({kOne, 99});
  EXPECT_FALSE(wrong.Judge(kThree, 3).wrong) << "one against one: nobody knows";
  EXPECT_TRUE(wrong.Judge(kThree, 3).refuted.empty());
  EXPECT_EQ(wrong.Judge(kThree, 3).differing, std::set<raft::NodeId>({1}));
  wrong.OnReport(2, {kOne, 11});
  EXPECT_EQ(wrong.Judge(kThree, 3).wrong, kOne);
}

// The one that agrees may apply seconds behind the others, and the next points are there already.
TEST(DivergenceTest, WhoWasRefutedStaysSoUntilTheOthersHaveSaidTheirNextPoint) {
  DivergenceWatch watch;
  watch.OnApplied({kOne, 11});
  watch.OnReport(1, {kOne, 99});
  watch.OnReport(3, {kOne, 11});
  EXPECT_EQ(watch.Judge(kThree, 2).refuted, std::set<raft::NodeId>({1}));
  watch.OnApplied({kTwo, 22});
  watch.OnReport(1, {kTwo, 98});
  EXPECT_EQ(watch.Judge(kThree, 2).refuted, std::set<raft::NodeId>({1}));
}

TEST(DivergenceTest, WithoutAMajorityNobodyIsWrong) {
  DivergenceWatch watch;
  watch.OnApplied({kOne, 11});
  watch.OnReport(2, {kOne, 22});
  watch.OnReport(3, {kOne, 33});
  EXPECT_FALSE(watch.Judge(kThree, 1).wrong);
  EXPECT_EQ(watch.Judge(kThree, 1).differing.size(), 2u);
  EXPECT_FALSE(watch.Judge({{1, 2}, {}, {}}, 1).wrong);
}

TEST(DivergenceTest, AJointConfigurationNeedsBothMajorities) {
  DivergenceWatch watch;
  watch.OnApplied({kOne, 11});
  watch.OnReport(2, {kOne, 22});
  watch.OnReport(3, {kOne, 22});
  EXPECT_FALSE(watch.Judge({{1, 2, 3}, {1, 4, 5}, {}}, 1).wrong);
  EXPECT_TRUE(watch.Judge({{1, 2, 3}, {1, 2, 3}, {}}, 1).wrong);
}

TEST(DivergenceTest, ASnapshotClearsWhatWasComputedBefore) {
  DivergenceWatch watch;
  watch.OnApplied({kOne, 99});
  watch.OnReport(1, {kOne, 11});
  watch.OnReport(2, {kOne, 11});
  EXPECT_TRUE(watch.Judge(kThree, 3).wrong);
  watch.OnInstalled();
  EXPECT_FALSE(watch.Judge(kThree, 3).wrong);
  watch.OnReport(1, {kTwo, 22});
  watch.OnApplied({kTwo, 22});
  EXPECT_EQ(watch.Judge(kThree, 3).compared, kTwo);
}

TEST(DivergenceTest, APeerThatAgreesAgainNoLongerDiffers) {
  DivergenceWatch watch;
  watch.OnApplied({kOne, 11});
  watch.OnReport(3, {kOne, 99});
  watch.OnApplied({kTwo, 22});
  watch.OnReport(3, {kTwo, 22});
  EXPECT_TRUE(watch.Judge(kThree, 1).differing.empty());
}

TEST(DivergenceTest, WhatAMemberSaidThatHasLeftIsNotSaidByTheNextOneOfItsId) {
  DivergenceWatch watch;
  watch.OnApplied({kOne, 11});
  watch.OnReport(3, {kOne, 99});
  EXPECT_EQ(watch.Judge(kThree, 1).differing.size(), 1u);
  watch.Forget(3);
  EXPECT_TRUE(watch.Judge(kThree, 1).differing.empty());
  watch.OnReport(2, {kOne, 11});
  EXPECT_TRUE(watch.Judge(kThree, 1).differing.empty());
}

TEST(DivergenceTest, MemoryIsBoundedWhateverPeersSay) {
  DivergenceWatch watch;
  for (raft::Index i = 1; i <= 100'000; ++i) {
    watch.OnApplied({i * kDigestInterval, i});
    watch.OnReport(2, {i * kDigestInterval, i});
    watch.OnReport(3, {i * 7, i});
  }
  EXPECT_EQ(watch.Judge(kThree, 1).compared, 100'000 * kDigestInterval);
}

}  // namespace
}  // namespace metastore::replica
