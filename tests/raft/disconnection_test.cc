// Early elections after the connection to the leader was closed (raft/disconnection.cc).
#include <gtest/gtest.h>

#include "tests/raft/test_cluster.h"

namespace metastore::raft {
namespace {

using MT = MessageType;

constexpr int kElection = 55;
constexpr int kPromise = 25;
constexpr int kMargin = 10;
constexpr int kTurn = 2;

// The server's defaults.
void Defaults(Config* config) {
  config->election_ticks = kElection;
  config->heartbeat_ticks = 5;
  config->lease_ticks = kElection - kMargin;
  config->promise_ticks = ShortPromiseTicks(*config);
}

// Node 1 is cut off, and all others see its connections close.
void Reject(TestCluster& c, NodeId nodes) {
  c.Isolate(1);
  for (NodeId id = 2; id <= nodes; ++id) c[id]->OnDisconnected(1);
}

// Ticks until another node than 1 leads. Node 1 must have no lease by then.
int TicksToNextLeader(TestCluster& c) {
  int ticks = 0;
  for (; c.Leader() <= 1 && ticks < 10 * kElection; ++ticks) c.TickAll(1);
  EXPECT_EQ(c[1]->lease_remaining_ticks(), 0);
  return ticks;
}

Message Heartbeat(int promise_ticks) {
  Message m = MakeMessage(MT::kHeartbeat, 2, 1);
  m.promise_ticks = promise_ticks;
  return m;
}

// Ticks until the node answers a pre-vote.
int TicksToVote(Alone& n) {
  Message pre_vote = MakeVote(3, 5, {9, 9});
  pre_vote.type = MT::kPreVote;
  int ticks = 0;
  for (; Of(n.Step(pre_vote), MT::kPreVoteReply).empty() && ticks < 10 * kElection; ++ticks) {
    n.Tick(1);
  }
  return ticks;
}

TEST(RaftDisconnectionTest, ThePromiseLeavesALeaseOfThreeHeartbeatsOrAThirdOfTheTimeout) {
  const auto promise = [](int election, int heartbeat, int margin) {
    Config config;
    config.election_ticks = election;
    config.heartbeat_ticks = heartbeat;
    config.lease_ticks = election - margin;
    return ShortPromiseTicks(config);
  };
  EXPECT_EQ(promise(55, 5, 10), 25);
  EXPECT_EQ(promise(55, 10, 10), 40);
  EXPECT_EQ(promise(55, 20, 10), 55);
  EXPECT_EQ(promise(310, 5, 10), 110);
  EXPECT_EQ(promise(5, 1, 5), 5);
}

TEST(RaftDisconnectionTest, TheFirstVoterIsElectedRightAfterThePromiseHasEnded) {
  for (const NodeId nodes : {3, 5, 7}) {
    TestCluster c(nodes, Defaults);
    c.Elect(1);
    EXPECT_EQ(c[1]->lease_remaining_ticks(), kPromise - kMargin);
    Reject(c, nodes);
    EXPECT_EQ(TicksToNextLeader(c), kPromise + 1);
    EXPECT_EQ(c.Leader(), 2u);
    EXPECT_EQ(c[2]->term(), 2u);
  }
}

TEST(RaftDisconnectionTest, SilenceAloneTakesTheElectionTimeout) {
  TestCluster c(3, Defaults);
  c.Elect(1);
  c.Isolate(1);
  EXPECT_GE(TicksToNextLeader(c), kElection);
}

TEST(RaftDisconnectionTest, AMinorityOfClosedConnectionsNeitherHastensNorDelaysTheElection) {
  const auto ticks = [](bool closes) {
    TestCluster c(3, Defaults);
    c.Elect(1);
    c.Isolate(3);
    c.Write(1, "only node 2 can win");
    c.Heal();
    c.Isolate(1);
    if (closes) c[2]->OnDisconnected(1);
    return TicksToNextLeader(c);
  };
  EXPECT_GE(ticks(true), kElection);
  EXPECT_EQ(ticks(true), ticks(false));
}

TEST(RaftDisconnectionTest, AVoterWhoseLogIsBehindCostsOneTurn) {
  TestCluster c(3, Defaults);
  c.Elect(1);
  c.Cut(1, 2);
  c.Write(1, "a");
  Reject(c, 3);
  EXPECT_EQ(TicksToNextLeader(c), kPromise + 1 + kTurn);
  EXPECT_EQ(c.Leader(), 3u);
}

TEST(RaftDisconnectionTest, TurnsRepeatUntilTheLastPromiseHasEnded) {
  TestCluster c(3, Defaults);
  c.Elect(1);
  c.Cut(1, 2);
  c.TickAll(10);  // node 3 renews its promise
  c.Heal();
  c.Cut(1, 3);
  c.drop = [](const Message& m) { return m.type == MT::kHeartbeat; };
  c.Write(1, "only node 2 can win");
  Reject(c, 3);
  const int ticks = TicksToNextLeader(c);
  EXPECT_GE(ticks, kPromise);
  EXPECT_LE(ticks, kPromise + 2 * kTurn);
  EXPECT_EQ(c.Leader(), 2u);
}

TEST(RaftDisconnectionTest, PreVotesThatCrossDoNotSplitTheVotes) {
  TestCluster c(3, Defaults);
  c.Elect(1);
  Reject(c, 3);
  for (int i = 0; i < kPromise + 1 + kTurn; ++i) {
    c[2]->Tick();
    c[3]->Tick();
  }
  ASSERT_EQ(c[2]->role(), Role::kPreCandidate);
  ASSERT_EQ(c[3]->role(), Role::kPreCandidate);
  c.Settle();
  EXPECT_EQ(c.Leader(), 2u);
}

TEST(RaftDisconnectionTest, ALeaderThatIsHeardAgainStaysAndTheHintIsForgotten) {
  TestCluster c(3, Defaults);
  c.Elect(1);
  Reject(c, 3);
  c.TickAll(kPromise - 6);
  c.Heal();
  c.TickAll(kElection);
  EXPECT_EQ(c.Leader(), 1u);
  EXPECT_EQ(c[2]->term(), 1u);
  c.Isolate(1);
  EXPECT_GE(TicksToNextLeader(c), kElection - 5);
}

TEST(RaftDisconnectionTest, ALateHeartbeatRenewsThePromiseAndKeepsTheHint) {
  Alone n({1, 2, 3}, {}, Defaults);
  n.Step(Heartbeat(kPromise));
  n->OnDisconnected(2);
  n.Tick(3);
  n.Step(Heartbeat(kPromise));
  EXPECT_EQ(TicksToVote(n), kPromise);
}

TEST(RaftDisconnectionTest, ALeaderHasTimeToReconnectEvenIfThePromiseHasEnded) {
  Alone n({1, 2, 3}, {}, Defaults);
  n.Step(Heartbeat(kPromise));
  n.Tick(kPromise);
  n->OnDisconnected(2);
  EXPECT_EQ(TicksToVote(n), kPromise / 2);
}

TEST(RaftDisconnectionTest, TheLeaderChoosesThePromiseAndOneOfAnOlderVersionGetsTheWholeTimeout) {
  for (const auto& [asked, kept] : {std::pair{0, kElection}, {40, 40}, {500, kElection}}) {
    Alone n({1, 2, 3}, {}, Defaults);
    n.Step(Heartbeat(asked));
    n->OnDisconnected(2);
    EXPECT_EQ(TicksToVote(n), kept) << asked;
  }
}

TEST(RaftDisconnectionTest, APromiseOfAnEarlierRunIsKeptForAsLongAsTheLeaderMayCountOnIt) {
  for (const auto& [asked, kept] : {std::pair{0, 100}, {500, 100}, {80, 80}, {25, 25}}) {
    Alone n({1, 2, 3}, {}, Defaults);
    n.Step(Heartbeat(asked));
    Config config = n.storage.MakeConfig(1, 0);
    Defaults(&config);
    config.earlier_promise_ticks = 100;
    n.node = std::make_unique<Node>(config, &n.storage);
    n.Step(Heartbeat(asked));
    n->OnDisconnected(2);
    EXPECT_EQ(TicksToVote(n), kept) << asked;
  }
}

TEST(RaftDisconnectionTest, ARestartedNodeThatHasHeardNoHeartbeatKeepsTheWholeTimeout) {
  Alone n({1, 2, 3}, {}, Defaults);
  n.Step(Heartbeat(kPromise));
  Config config = n.storage.MakeConfig(1, 0);
  Defaults(&config);
  n.node = std::make_unique<Node>(config, &n.storage);
  n.Fill(2, 1, {1});
  n->OnDisconnected(2);
  EXPECT_EQ(TicksToVote(n), kElection);
}

TEST(RaftDisconnectionTest, ALargeWriteExtendsTheWait) {
  Alone n({1, 2, 3}, {}, Defaults);
  Message heartbeat = Heartbeat(kPromise);
  heartbeat.grace_ticks = 20;
  n.Step(heartbeat);
  n->OnDisconnected(2);
  EXPECT_EQ(TicksToVote(n), kPromise + 20);
}

TEST(RaftDisconnectionTest, TheConnectionToAnotherFollowerDoesNotMatter) {
  Alone n({1, 2, 3}, {}, Defaults);
  n.Step(Heartbeat(kPromise));
  n->OnDisconnected(3);
  EXPECT_EQ(TicksToVote(n), kElection);
}

TEST(RaftDisconnectionTest, ALearnerDoesNotCampaign) {
  Alone n({2, 3}, {1}, Defaults);
  n.Step(Heartbeat(kPromise));
  n->OnDisconnected(2);
  EXPECT_TRUE(n.Tick(2 * kElection).empty());
}

}  // namespace
}  // namespace metastore::raft
