// What a change makes of the members, or why it is refused.
#include "machine/membership_change.h"

#include <gtest/gtest.h>

#include <string>

#include "raft/membership.h"

namespace metastore::replica {
namespace {

constexpr raft::Position kAt{3, 7};

std::string Url(raft::NodeId id) { return "http://127.0.0.1:" + std::to_string(9000 + id); }

class MembershipChangeTest : public ::testing::Test {
 protected:
  MembershipChangeTest() {
    for (raft::NodeId id = 1; id <= 3; ++id) {
      members_.voters.push_back(id);
      members_.peers.push_back({id, Url(id), false, {}});
    }
  }
  Result<raft::Membership> Try(const MembershipChange& change) {
    return TargetOf(members_, change, kAt, &added_);
  }
  std::string Refusal(const MembershipChange& change) {
    const Result<raft::Membership> target = Try(change);
    return target.ok() ? "" : target.status().message();
  }

  raft::Membership members_;
  raft::NodeId added_ = 0;
};

TEST_F(MembershipChangeTest, ANewNodeLearnsFirstAndIsThenToVote) {
  const Result<raft::Membership> target = Try({.add = {{.id = 0, .url = Url(4)}}});
  ASSERT_TRUE(target.ok());
  EXPECT_EQ(added_, 4u);
  EXPECT_TRUE(raft::IsLearner(*target, 4));
  EXPECT_TRUE(raft::FindPeer(*target, 4)->promote);
  EXPECT_EQ(raft::FindPeer(*target, 4)->added, kAt);
}

TEST_F(MembershipChangeTest, AMemberThatIsAddedAgainHasMoved) {
  const Result<raft::Membership> target = Try({.add = {{.id = 2, .url = Url(9)}}});
  ASSERT_TRUE(target.ok());
  EXPECT_EQ(target->voters, members_.voters);
  EXPECT_EQ(raft::FindPeer(*target, 2)->url, Url(9));
}

TEST_F(MembershipChangeTest, ANodeThatIsNamedTwiceIsRemovedOnce) {
  const Result<raft::Membership> target = Try({.remove = {3, 3}});
  ASSERT_TRUE(target.ok()) << target.status().ToString();
  EXPECT_EQ(target->voters, (std::vector<raft::NodeId>{1, 2}));
}

TEST_F(MembershipChangeTest, WhatCannotBeIsRefusedInWords) {
  EXPECT_EQ(Refusal({.remove = {4}}), "node 4 is not a member");
  EXPECT_EQ(Refusal({.remove = {1, 2, 3}}), "the last voter cannot be removed");
  EXPECT_EQ(Refusal({.add = {{.id = 4, .url = Url(1)}}}), Url(1) + " is the address of node 1");
  EXPECT_EQ(Refusal({.add = {{.id = 4, .url = "here"}}}),
            "'here' is not of the form http://host:port");
}

}  // namespace
}  // namespace metastore::replica
