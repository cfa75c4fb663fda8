// Nodes that stop for a while, end politely, come back with an empty disk, or lack what the system
// should give them.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <thread>

#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"
#include "tests/cluster/load.h"

namespace metastore::cluster_test {
namespace {

// SIGTERM to the end of the process.
constexpr int64_t kEndMs = kSanitized ? 30'000 : 5'000;

// Connections of all kinds leave descriptors for the files that the log and the state go on in.
TEST(FaultTest, SocketsDoNotTakeTheDescriptorsOfFiles) {
  rlimit own = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &own), 0);
  own.rlim_cur = own.rlim_max;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &own), 0);
  if (own.rlim_cur < 4096) GTEST_SKIP() << "too few descriptors for this test itself";
  Cluster cluster(1, {"--write-buffer", "1mb"});
  Node& node = cluster.node(0);
  node.prefix = {"prlimit", "--nofile=1024"};
  cluster.Start(0);
  ASSERT_TRUE(cluster.WaitReady());
  Client client(node.redis_port());
  std::vector<int> sockets;
  // Of HTTP clients 64 are accepted; the others wait in the kernel's queue, which may be short.
  for (int i = 0; i < 150; ++i) sockets.push_back(ConnectRaw(node.http_port()));
  for (int i = 0; i < 1024; ++i) sockets.push_back(ConnectRaw(node.redis_port()));
  for (int i = 0; i < 16; ++i) {
    ASSERT_TRUE(client.Run({"SET", "k" + std::to_string(i), std::string(1 << 20, 'v')}).ok()) << i;
  }
  const Reply refused = client.Run({"CONFIG", "SET", "maxclients", "1000"});
  EXPECT_NE(refused.text.find("not able to handle the specified number of clients, try with"),
            std::string::npos)
      << refused.ToString();
  for (int fd : sockets) close(fd);
}

TEST(FaultTest, ALogThatNobodyReadsStopsNothing) {
  Cluster cluster(1);
  Node& node = cluster.node(0);
  // The log file is a pipe, and full before the node writes its first line.
  ASSERT_EQ(mkfifo(node.log_file().c_str(), 0600), 0);
  const int pipe = open(node.log_file().c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC);
  ASSERT_GE(pipe, 0);
  std::string bytes(4096, '-');
  while (write(pipe, bytes.data(), bytes.size()) > 0) {
  }
  cluster.Start(0);
  EXPECT_TRUE(cluster.WaitReady(Millis(kEndMs)));

  std::string log;
  auto read_all = [&] {
    ssize_t got;
    while ((got = read(pipe, bytes.data(), bytes.size())) > 0) {
      log.append(bytes, 0, static_cast<size_t>(got));
    }
  };
  read_all();
  EXPECT_EQ(node.Terminate(), 0);
  read_all();
  EXPECT_NE(log.find(" lines were dropped here"), std::string::npos) << log;
  EXPECT_TRUE(log.ends_with("stopped\n")) << log;
  close(pipe);
  unlink(node.log_file().c_str());
}

TEST(FaultTest, APausedFollowerIsNotMissedAndCatchesUp) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  const int follower = cluster.Other(leader);
  const int third = 3 - leader - follower;
  // The paused node is asked before it wakes: its answer must be the newest value all the same.
  // Only a connection that has never written survives the pause.
  const int port = cluster.node(follower).redis_port();
  ASSERT_TRUE(Client(port).Run({"SET", "k", "old"}).ok());
  Client paused(port);
  ASSERT_EQ(paused.Run({"GET", "k"}).text, "old");
  cluster.node(follower).Pause();
  Client client(cluster.node(third).redis_port());
  for (int i = 0; i < 2000; ++i) {
    Reply reply = client.Run({"SET", "k", std::to_string(i)});
    ASSERT_TRUE(reply.ok()) << reply.ToString();
  }
  paused.Append({"GET", "k"});
  ASSERT_TRUE(paused.Flush());
  cluster.node(follower).Resume();
  EXPECT_EQ(paused.Receive().text, "1999");
  ASSERT_TRUE(cluster.WaitWritable(follower));
  ASSERT_TRUE(Client(port).Run({"SET", "k", "new"}).ok());
  EXPECT_EQ(client.Run({"GET", "k"}).text, "new");
}

TEST(FaultTest, APausedLeaderIsReplacedAndServesNothingStaleWhenItWakes) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  std::vector<int64_t> pauses_ms;
  for (int round = 0; round < 3; ++round) {
    int leader = cluster.WaitLeader();
    ASSERT_GE(leader, 0);
    // Only a connection that has never written survives the pause.
    ASSERT_TRUE(Client(cluster.node(leader).redis_port()).Run({"SET", "k", "old"}).ok());
    Client paused(cluster.node(leader).redis_port());
    ASSERT_EQ(paused.Run({"GET", "k"}).text, "old");
    cluster.node(leader).Pause();
    for (int n = 0; n < 3; ++n) {
      if (n == leader) continue;
      Client client(cluster.node(n).redis_port());
      const int64_t start = NowMs();
      Reply reply = client.Run({"SET", "k", "by " + std::to_string(n)});
      ASSERT_TRUE(reply.ok()) << reply.ToString();
      pauses_ms.push_back(NowMs() - start);
      EXPECT_EQ(client.Run({"GET", "k"}).text, "by " + std::to_string(n));
    }
    const int last = leader == 2 ? 1 : 2;
    // Written while it slept, asked after that: the old leader's lease has ended.
    paused.Append({"GET", "k"});
    ASSERT_TRUE(paused.Flush());
    cluster.node(leader).Resume();
    EXPECT_EQ(paused.Receive().text, "by " + std::to_string(last));
    ASSERT_TRUE(cluster.WaitWritable(leader));
    ASSERT_TRUE(cluster.WaitReady());
  }
  std::printf("pauses at a leader's SIGSTOP, ms:");
  for (int64_t pause : pauses_ms) std::printf(" %lld", static_cast<long long>(pause));
  std::printf("\n");
}

TEST(FaultTest, WritesThatAPausedLeaderHeldAreNotLostOrDoubled) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Load load(&cluster, 2);
  for (int round = 0; round < 3; ++round) {
    for (int n = 0; n < 3; ++n) ASSERT_TRUE(load.WaitForReplies(n, 50));
    int leader = cluster.WaitLeader();
    ASSERT_GE(leader, 0);
    load.NodeGoesAway(leader);
    cluster.node(leader).Pause();
    for (int n = 0; n < 3; ++n) {
      if (n == leader) continue;
      ASSERT_TRUE(load.WaitForReplies(n, 50)) << "node " << n + 1;
    }
    cluster.node(leader).Resume();
    ASSERT_TRUE(cluster.WaitWritable(leader));
    load.NodeIsBack(leader);
    ASSERT_TRUE(load.WaitForReplies(leader, 50));
  }
  load.Stop();
  EXPECT_EQ(load.Faults(), "");
  for (int n = 0; n < 3; ++n) EXPECT_EQ(load.Verify(n), "");
}

TEST(FaultTest, AWipedFollowerIsRefusedByItsPeers) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  Client client(cluster.node(leader).redis_port());
  ASSERT_TRUE(client.Run({"SET", "k", "v"}).ok());
  const int wiped = cluster.Other(leader);
  Node& node = cluster.node(wiped);
  ASSERT_TRUE(WaitFor([&] { return Client(node.redis_port()).Run({"GET", "k"}).text == "v"; }));
  // The refusal outlives a restart of the peers: what was known of the disk is on theirs.
  cluster.KillAll();
  std::filesystem::remove_all(node.data_dir());
  cluster.Start(wiped);
  cluster.Start(leader);
  ASSERT_TRUE(WaitFor([&] {
    return node.LogText().find("no leader offers a replacement") != std::string::npos;
  })) << node.LogText();
  // Every channel was refused, and each peer has one line.
  const std::string line = "node " + std::to_string(leader + 1) + " refuses this node";
  const std::string text = node.LogText();
  EXPECT_NE(text.find("another disk"), std::string::npos) << text;
  EXPECT_EQ(text.find(line), text.rfind(line)) << text;
  // One voter with its disk and one without are no majority.
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(cluster.node(leader).redis_port()); }));
  Reply two = Client(cluster.node(leader).redis_port()).Run({"GET", "k"});
  EXPECT_TRUE(two.error()) << "a wiped voter's vote counted: " << two.ToString();
}

TEST(FaultTest, SigtermHandsLeadershipOverAndEndsWithCode0) {
  // These clients never leave, so a notice would take most of kEndMs.
  Cluster cluster(3, {"--shutdown-notice", "0"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Load load(&cluster, 2);
  for (int round = 0; round < 4; ++round) {
    for (int n = 0; n < 3; ++n) ASSERT_TRUE(load.WaitForReplies(n, 30));
    int leader = cluster.WaitLeader();
    ASSERT_GE(leader, 0);
    load.TakeLongestPauseMs(leader);
    load.NodeGoesDown(leader);
    const int64_t start = NowMs();
    EXPECT_EQ(cluster.node(leader).Terminate(), 0) << cluster.node(leader).LogText();
    const int64_t took = NowMs() - start;
    EXPECT_LT(took, kEndMs);
    for (int n = 0; n < 3; ++n) {
      if (n == leader) continue;
      ASSERT_TRUE(load.WaitForReplies(n, 10)) << "node " << n + 1;
    }
    std::printf("SIGTERM of the leader: ended in %lld ms, longest pause of others %lld ms\n",
                static_cast<long long>(took),
                static_cast<long long>(load.TakeLongestPauseMs(leader)));
    cluster.Start(leader);
    load.NodeIsBack(leader);
  }
  ASSERT_TRUE(cluster.WaitReady());
  load.Stop();
  // The ending node's own clients may be told that it does not know; nobody else may.
  std::string faults = load.Faults();
  EXPECT_TRUE(faults.empty()) << faults;
  for (int n = 0; n < 3; ++n) EXPECT_EQ(load.Verify(n), "");
}

TEST(FaultTest, SigtermOfAFollowerAndOfALoneNodeEndWithCode0) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  for (int n : {(leader + 1) % 3, (leader + 2) % 3, leader}) {
    const int64_t start = NowMs();
    EXPECT_EQ(cluster.node(n).Terminate(), 0);
    EXPECT_LT(NowMs() - start, kEndMs);
  }
}

}  // namespace
}  // namespace metastore::cluster_test
