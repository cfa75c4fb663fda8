#include "raft/quorum.h"

#include <gtest/gtest.h>

#include <map>

namespace metastore::raft {
namespace {

uint64_t TenTimesTheId(NodeId id) { return 10 * uint64_t{id}; }

TEST(RaftQuorumTest, Section5_3_TheQuorumValueIsWhatMoreThanHalfHaveReached) {
  EXPECT_EQ(QuorumValue({{1}, {}, {}}, TenTimesTheId), 10u);
  EXPECT_EQ(QuorumValue({{1, 2}, {}, {}}, TenTimesTheId), 10u);
  EXPECT_EQ(QuorumValue({{1, 2, 3}, {}, {}}, TenTimesTheId), 20u);
  EXPECT_EQ(QuorumValue({{1, 2, 3, 4}, {}, {}}, TenTimesTheId), 20u);
  EXPECT_EQ(QuorumValue({{1, 2, 3, 4, 5}, {}, {6, 7}}, TenTimesTheId), 30u);
  EXPECT_EQ(QuorumValue({}, TenTimesTheId), UINT64_MAX);
}

TEST(RaftQuorumTest, Thesis4_3_TheSlowerSetLimitsAJointValue) {
  EXPECT_EQ(QuorumValue({{3, 4, 5}, {1, 2, 3}, {}}, TenTimesTheId), 20u);
  EXPECT_EQ(QuorumValue({{1, 2, 3}, {3, 4, 5}, {}}, TenTimesTheId), 20u);
}

TEST(RaftQuorumTest, Thesis4_3_EveryJointQuorumOverlapsEveryQuorumOfEitherSet) {
  const Membership joint{{1, 2, 3, 4}, {3, 4, 5}, {}};
  for (unsigned group = 0; group < 64; ++group) {
    const auto inside = [group](NodeId id) { return (group >> id & 1) != 0; };
    const auto outside = [&inside](NodeId id) { return !inside(id); };
    if (!IsQuorum(joint, inside)) continue;
    EXPECT_FALSE(IsQuorum({joint.voters, {}, {}}, outside)) << group;
    EXPECT_FALSE(IsQuorum({joint.voters_outgoing, {}, {}}, outside)) << group;
  }
}

TEST(RaftQuorumTest, Thesis4_3_AVoteIsWonOnlyWithBothMajorities) {
  std::map<NodeId, Ballot> ballots;
  auto ballot = [&](NodeId id) { return ballots.count(id) ? ballots[id] : Ballot::kMissing; };
  Membership joint{{1, 2, 3}, {3, 4, 5}, {}};
  ballots[1] = ballots[2] = Ballot::kGranted;
  EXPECT_EQ(QuorumVote(joint, ballot), VoteResult::kPending);
  ballots[4] = ballots[5] = Ballot::kRefused;
  EXPECT_EQ(QuorumVote(joint, ballot), VoteResult::kLost);
  ballots[3] = ballots[4] = Ballot::kGranted;
  EXPECT_EQ(QuorumVote(joint, ballot), VoteResult::kWon);
}

}  // namespace
}  // namespace metastore::raft
