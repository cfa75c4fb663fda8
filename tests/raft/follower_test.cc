#include "raft/follower.h"

#include <gtest/gtest.h>

namespace metastore::raft {
namespace {

constexpr PipelineLimits kSmallPipeline{.bytes = 100, .appends = 3};

FollowerLog AcknowledgedUpTo(Index index) {
  FollowerLog log(index, kSmallPipeline);
  log.OnAcknowledged(index);
  return log;
}

TEST(RaftFollowerTest, AGuessIsTestedOncePerHeartbeatReply) {
  FollowerLog log(9, kSmallPipeline);
  EXPECT_EQ(log.Describe(), "probe");
  EXPECT_EQ(log.NextAppend(10, 0), AppendKind::kEntries);
  log.OnAppendSent(1, 10, 0);
  EXPECT_EQ(log.NextAppend(20, 0), std::nullopt);
  log.OnHeartbeatReply(20);
  EXPECT_EQ(log.NextAppend(20, 0), AppendKind::kCheck);
  EXPECT_EQ(log.next_index(), 10u);
}

TEST(RaftFollowerTest, AGuessWithALargeEntryIsRepeatedWithoutIt) {
  FollowerLog log(9, kSmallPipeline);
  log.OnAppendSent(1, 101, 0);
  log.OnHeartbeatReply(10);
  EXPECT_EQ(log.NextAppend(10, 0), AppendKind::kCheck);
}

TEST(RaftFollowerTest, ALateAcknowledgementDoesNotLeadBackBeforeADeliveredSnapshot) {
  FollowerLog log(9, kSmallPipeline);
  log.OnTransferStarted(20);
  log.OnTransferEnded(30);
  log.OnAcknowledged(5);
  EXPECT_EQ(log.next_index(), 31u);
  log.OnAcknowledged(30);
  EXPECT_EQ(log.Describe(), "replicate");
}

TEST(RaftFollowerTest, Section5_3_ARefusedGuessMovesBackToTheBound) {
  FollowerLog log(19, kSmallPipeline);
  log.OnAppendSent(0, 0, 0);
  log.OnRefused(15, 3);  // answers another guess
  EXPECT_EQ(log.NextAppend(19, 0), std::nullopt);
  log.OnRefused(19, 7);
  EXPECT_EQ(log.next_index(), 8u);
  EXPECT_EQ(log.NextAppend(19, 0), AppendKind::kEntries);
  log.OnRefused(7, 100);
  EXPECT_EQ(log.next_index(), 7u);
}

TEST(RaftFollowerTest, Thesis10_2_2_AppendsOverlapUpToTheLimitOfMessages) {
  FollowerLog log = AcknowledgedUpTo(5);
  EXPECT_EQ(log.Describe(), "replicate");
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(log.NextAppend(20, 0), AppendKind::kEntries);
    log.OnAppendSent(2, 1, 0);
  }
  EXPECT_FALSE(log.OnAcknowledged(5));
  EXPECT_EQ(log.NextAppend(20, 0), std::nullopt);
  EXPECT_TRUE(log.OnAcknowledged(7));
  EXPECT_EQ(log.NextAppend(20, 0), AppendKind::kEntries);
  EXPECT_EQ(log.next_index(), 12u);
}

TEST(RaftFollowerTest, Thesis10_2_2_AppendsOverlapUpToTheLimitOfBytes) {
  FollowerLog log = AcknowledgedUpTo(5);
  log.OnAppendSent(1, 40, 0);
  log.OnAppendSent(1, 60, 0);
  EXPECT_EQ(log.NextAppend(20, 0), std::nullopt);
  log.OnAcknowledged(6);
  EXPECT_EQ(log.NextAppend(20, 0), AppendKind::kEntries);
}

TEST(RaftFollowerTest, Thesis10_2_2_ARefusalInThePipelineReturnsToTheMatch) {
  FollowerLog log = AcknowledgedUpTo(5);
  log.OnAppendSent(14, 10, 0);
  log.OnRefused(4, 3);  // stale
  EXPECT_EQ(log.Describe(), "replicate");
  log.OnRefused(19, 7);
  EXPECT_FALSE(log.OnAcknowledged(4));  // stale
  EXPECT_EQ(log.Describe(), "probe");
  EXPECT_EQ(log.next_index(), 6u);
  log.OnRefused(5, 0);
  EXPECT_EQ(log.next_index(), 6u);
}

TEST(RaftFollowerTest, TwoHeartbeatRepliesWithoutProgressCallForACheck) {
  FollowerLog log = AcknowledgedUpTo(5);
  log.OnAppendSent(3, 10, 0);
  log.OnHeartbeatReply(8);
  log.OnAcknowledged(6);
  log.OnHeartbeatReply(8);
  EXPECT_EQ(log.NextAppend(8, 0), std::nullopt);
  log.OnHeartbeatReply(8);
  EXPECT_EQ(log.NextAppend(8, 0), AppendKind::kCheck);
}

TEST(RaftFollowerTest, ACommitIndexIsSentOnce) {
  FollowerLog log = AcknowledgedUpTo(5);
  EXPECT_EQ(log.NextAppend(5, 5), AppendKind::kCommit);
  log.OnAppendSent(0, 0, 5);
  EXPECT_EQ(log.NextAppend(5, 5), std::nullopt);
}

TEST(RaftFollowerTest, Section7_OnlyAnAcknowledgementOfTheSnapshotEndsTheWaitForIt) {
  FollowerLog log = AcknowledgedUpTo(5);
  log.OnTransferStarted(50);
  EXPECT_TRUE(log.OnAcknowledged(20));
  log.OnHeartbeatReply(70);
  EXPECT_EQ(log.Describe(), "snapshot");
  EXPECT_EQ(log.NextAppend(70, 70), std::nullopt);
  EXPECT_TRUE(log.OnAcknowledged(60));
  log.OnTransferEnded(0);  // overtaken by the acknowledgement
  EXPECT_EQ(log.Describe(), "replicate");
  EXPECT_EQ(log.next_index(), 61u);
}

TEST(RaftFollowerTest, Section7_AfterATransferTheLeaderWaitsForAHeartbeatReply) {
  for (const Index delivered : {Index{0}, Index{55}}) {
    FollowerLog log = AcknowledgedUpTo(5);
    log.OnTransferStarted(50);
    log.OnTransferEnded(delivered);
    EXPECT_EQ(log.match_index(), 5u);
    EXPECT_EQ(log.next_index(), delivered == 0 ? 6u : 56u);
    EXPECT_EQ(log.NextAppend(70, 70), std::nullopt);
    log.OnHeartbeatReply(70);
    EXPECT_EQ(log.NextAppend(70, 70), AppendKind::kEntries);
  }
}

}  // namespace
}  // namespace metastore::raft
