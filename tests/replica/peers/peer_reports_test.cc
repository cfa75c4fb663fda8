#include "replica/peers/peer_reports.h"

#include <gtest/gtest.h>

#include <array>

#include "raft/membership.h"
#include "raft/mixed_copies.h"
#include "replica/peer.pb.h"
#include "tests/support/fake_clock.h"

namespace metastore::replica {
namespace {

class EmptyLog : public raft::LogReader {
  Result<raft::Term> TermAt(raft::Index) const override { return Status::NotFound(); }
  Result<std::vector<raft::Entry>> Read(raft::Index, raft::Index, size_t) const override {
    return Status::NotFound();
  }
};

raft::Config ConfigOf(raft::NodeId id) {
  raft::Config config;
  config.id = id;
  config.membership = {{1, 2, 3}, {}, {}, {}};
  return config;
}

// Three nodes that hear each other at once.
class PeerReportsTest : public ::testing::Test {
 protected:
  struct Member {
    Member(PeerReportsTest* test, raft::NodeId id)
        : node(ConfigOf(id), &test->log_),
          reports(&clock, [test, id](raft::NodeId to, const std::string& frame) {
            ++test->frames_;
            std::string_view bytes = frame;
            size_t wanted;
            EXPECT_TRUE(test->members_[to - 1].reports.OnFrame(
                id, *wire::TakeFrame(&bytes, &wanted), test->now_ns_));
          }) {}
    test::FakeClock clock;
    raft::Node node;
    PeerReports reports;
  };

  PeerReports& reports(raft::NodeId id) { return members_[id - 1].reports; }
  // A second passes, and the disks of these nodes are nearly full.
  void Turn(const std::set<raft::NodeId>& nearly_full) {
    now_ns_ += kReportIntervalNs;
    for (Member& member : members_) {
      const bool full = nearly_full.contains(member.node.id());
      member.reports.OnTurn(member.node, full, now_ns_);
    }
  }

  void FollowNode1() {
    raft::Message heartbeat;
    heartbeat.type = raft::MessageType::kHeartbeat;
    heartbeat.from = heartbeat.term = 1;
    for (raft::NodeId id : {2, 3}) members_[id - 1].node.Step(heartbeat);
  }
  // To node 2.
  void Say(raft::NodeId from, DigestPoint point) {
    peer::StateDigest report;
    report.set_index(point.index);
    report.set_digest(point.digest);
    report.set_version(1);
    reports(2).OnFrame(from, {wire::FrameType::kStateDigest, report.SerializeAsString()}, now_ns_);
  }

  EmptyLog log_;
  int64_t now_ns_ = 0;
  int frames_ = 0;
  std::array<Member, 3> members_{Member{this, 1}, Member{this, 2}, Member{this, 3}};
};

TEST_F(PeerReportsTest, ANodeSeesWhoseClockIsFarFromItsOwn) {
  members_[0].clock.Advance(kMaxClockDifferenceMs + 1);
  Turn({});
  Turn({});  // what was heard in the first one
  EXPECT_EQ(reports(2).clocks_differ(), 1u);
  for (int64_t ns = 0; ns < kClockBehindNs; ns += kReportIntervalNs) Turn({});
  EXPECT_EQ(reports(1).clocks_differ(), 2u);
  EXPECT_EQ(reports(2).clocks_differ(), 1u);
  members_[0].clock.Advance(-1);
  Turn({});
  Turn({});
  EXPECT_EQ(reports(1).clocks_differ(), 0u);
  EXPECT_EQ(reports(2).clocks_differ(), 0u);
}

// What the others said while it stood still is read afterwards.
TEST_F(PeerReportsTest, ANodeThatStoodStillDoesNotTakeOldReportsForClocksThatAreBehind) {
  members_[0].clock.Advance(5 * kMaxClockDifferenceMs);
  Turn({});
  Turn({});
  EXPECT_EQ(reports(1).clocks_differ(), 0u);
  members_[1].clock.Advance(5 * kMaxClockDifferenceMs);
  members_[2].clock.Advance(5 * kMaxClockDifferenceMs);
  for (int64_t ns = 0; ns < 2 * kClockBehindNs; ns += kReportIntervalNs) Turn({});
  EXPECT_EQ(reports(1).clocks_differ(), 0u);
}

TEST_F(PeerReportsTest, ANodeThatStoodStillDoesNotTakeItsPauseForDistance) {
  test::FakeClock& clock = members_[1].clock;
  const auto hear_echo_after = [&](int64_t ms) {
    peer::DiskState report;
    report.set_sent_ns(1);
    peer::DiskState::Echo* echo = report.add_echoes();
    echo->set_node(raft::kNoNode);  // the members of this fixture are not told their ids
    echo->set_ns(clock.BootNs());
    clock.Advance(ms);
    reports(2).OnFrame(1, {wire::FrameType::kDiskState, report.SerializeAsString()}, now_ns_);
  };
  clock.Advance(1);
  hear_echo_after(5000);
  EXPECT_EQ(reports(2).RoundTripNs(), 0);
  hear_echo_after(300);
  EXPECT_EQ(reports(2).RoundTripNs(), 300'000'000);
}

TEST_F(PeerReportsTest, ThePaceOfASilentPeerExpiresOnlyWhileAMajorityIsHeard) {
  const auto turns_of = [this](std::initializer_list<raft::NodeId> ids) {
    for (int i = 0; i < kMaxMissedReports; ++i) {
      now_ns_ += kReportIntervalNs;
      for (raft::NodeId id : ids) reports(id).OnTurn(members_[id - 1].node, false, now_ns_);
    }
  };
  reports(3).SetOwnPace(3'000'000'000, false);
  Turn({});
  turns_of({1});
  EXPECT_EQ(reports(1).SetOwnPace(0, false), 3'000'000'000);
  turns_of({1, 2});
  EXPECT_EQ(reports(1).SetOwnPace(0, false), 0);
}

TEST_F(PeerReportsTest, TheWrongClockOfASilentPeerIsForgotten) {
  members_[2].clock.Advance(2 * kMaxClockDifferenceMs);
  Turn({});
  Turn({});
  EXPECT_EQ(reports(1).clocks_differ(), 1u);
  for (int i = 0; i <= kMaxMissedReports; ++i) {
    now_ns_ += kReportIntervalNs;
    for (raft::NodeId id : {1, 2}) reports(id).OnTurn(members_[id - 1].node, false, now_ns_);
  }
  EXPECT_EQ(reports(1).clocks_differ(), 0u);
}

TEST_F(PeerReportsTest, EveryNodeHearsThatAMajorityHasNoRoom) {
  Turn({1});
  Turn({1});
  for (raft::NodeId id : {1, 2, 3}) EXPECT_FALSE(reports(id).majority_nearly_full());
  Turn({1, 2});
  Turn({1, 2});
  for (raft::NodeId id : {1, 2, 3}) EXPECT_TRUE(reports(id).majority_nearly_full());
}

TEST_F(PeerReportsTest, WhoDiffersFromAMajorityStopsWhenTheOthersHaveHeardIt) {
  // What the leader asks the others to compare.
  const auto ask = [this](DigestPoint point) {
    Say(1, point);
    Turn({});
    Turn({});
  };
  const DigestPoint one{kDigestInterval, 11}, two{2 * kDigestInterval, 22};
  for (raft::NodeId id : {1, 2, 3}) reports(id).OnApplied(one);
  ask(one);
  for (raft::NodeId id : {1, 2, 3}) EXPECT_EQ(reports(id).state_compared_index(), one.index);

  for (raft::NodeId id : {1, 2}) reports(id).OnApplied(two);
  reports(3).OnApplied({two.index, 99});
  ask(two);
  EXPECT_EQ(reports(1).state_differs(), 1u);
  EXPECT_EQ(reports(3).state_differs(), 2u);
  EXPECT_DEATH(Turn({}), "this node's state differs from that of a majority at index 256");
}

TEST_F(PeerReportsTest, WhoDiffersFromTheLeaderStopsThoughNobodyKnowsWhoIsRight) {
  FollowNode1();
  reports(1).OnApplied({kDigestInterval, 11});
  reports(2).OnApplied({kDigestInterval, 22});
  Say(1, {kDigestInterval, 11});
  Turn({});
  EXPECT_EQ(reports(2).state_differs(), 1u);
  EXPECT_EXIT(for (int64_t ns = 0; ns < kUndecidedNs; ns += kReportIntervalNs) Turn({}),
              ::testing::ExitedWithCode(raft::kExitMixedCopies),
              "the state of this node differs from that of node 1, which leads");
  // They agree again.
  for (raft::NodeId id : {1, 2}) reports(id).OnApplied({2 * kDigestInterval, 33});
  Say(1, {2 * kDigestInterval, 33});
  for (int64_t ns = 0; ns < 2 * kUndecidedNs; ns += kReportIntervalNs) Turn({});
}

// What a majority says comes behind what the leader does, and a node that stood still hears it all
// at its first turn, or the second.
TEST_F(PeerReportsTest, ANodeThatStoodStillWaitsForWhatTheOthersSay) {
  FollowNode1();
  Turn({});
  now_ns_ += 2 * kUndecidedNs;
  reports(2).OnApplied({kDigestInterval, 22});
  Say(1, {kDigestInterval, 11});
  Turn({});
  Say(3, {kDigestInterval, 22});
  for (int64_t ns = 0; ns < 2 * kUndecidedNs; ns += kReportIntervalNs) Turn({});
  EXPECT_EQ(reports(2).state_differs(), 1u);
}

TEST_F(PeerReportsTest, WhoComesUnderAnIdAtOnceIsNotTheOneThatHadIt) {
  FollowNode1();
  reports(2).OnApplied({kDigestInterval, 22});
  Say(3, {kDigestInterval, 33});
  Turn({});
  EXPECT_EQ(reports(2).state_differs(), 1u);

  // Both changes come between two looks at the members.
  raft::Message append;
  append.type = raft::MessageType::kAppend;
  append.from = append.term = 1;
  const auto add = [&append](const raft::Membership& membership) {
    append.entries.push_back(
        {1, append.entries.size() + 1, raft::EntryType::kConfChange,
         std::make_shared<const std::string>(raft::EncodeMembership(membership))});
  };
  const raft::Peer one{1, "http://a:1", false, {}}, two{2, "http://a:2", false, {}};
  const raft::Peer three{3, "http://a:3", false, {}}, next{3, "http://a:3", false, {1, 3}};
  add({{1, 2, 3}, {}, {}, {one, two, three}});
  members_[1].node.Step(append);
  Turn({});
  EXPECT_EQ(reports(2).state_differs(), 1u);
  append.entries.clear();
  append.log_index = append.log_term = 1;
  add({{1, 2}, {}, {}, {one, two}});
  add({{1, 2}, {}, {3}, {one, two, next}});
  for (raft::Entry& entry : append.entries) ++entry.index;
  members_[1].node.Step(append);
  Turn({});
  EXPECT_EQ(reports(2).state_differs(), 0u);
}

TEST_F(PeerReportsTest, AFollowerKnowsTheCopiesThatTheLeaderOfItsTermHasSeen) {
  raft::NodeStatus leader, follower;
  leader.role = raft::Role::kLeader;
  leader.term = follower.term = 5;
  leader.peers.resize(2);
  leader.peers[0].id = 2;
  leader.peers[0].match_index = 7;
  leader.peers[1].id = 3;
  leader.peers[1].match_index = 9;
  const std::vector<raft::Index> copies = {7, 9};
  EXPECT_TRUE(reports(2).Copies(follower, 0).empty());
  EXPECT_EQ(reports(1).Copies(leader, 0), copies);
  EXPECT_EQ(reports(2).Copies(follower, 0), copies);
  follower.term = 6;
  EXPECT_TRUE(reports(2).Copies(follower, 0).empty());

  // What has not changed is said once a second.
  EXPECT_EQ(reports(1).Copies(leader, kReportIntervalNs - 1), copies);
  EXPECT_EQ(frames_, 2);
  EXPECT_EQ(reports(1).Copies(leader, kReportIntervalNs), copies);
  EXPECT_EQ(frames_, 4);
}

}  // namespace
}  // namespace metastore::replica
