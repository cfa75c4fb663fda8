// Which nodes may found or enter a cluster.
#include <gtest/gtest.h>

#include <filesystem>
#include <string>
#include <vector>

#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"

namespace metastore::cluster_test {
namespace {

using Words = std::vector<std::string>;

Reply Ask(const Node& node, const Words& words) { return Client(node.redis_port()).Run(words); }

bool Writes(const Node& node) {
  return WaitFor([&] { return Ask(node, {"SET", "k", "v"}).ok(); });
}

bool Logs(const Node& node, const std::string& text) {
  return WaitFor([&] { return node.LogText().find(text) != std::string::npos; });
}

void ExpectAlarm(const Node& node, const std::string& name) {
  ASSERT_TRUE(WaitFor([&] {
    return Ask(node, {"INFO", "raft"}).text.find("raft_alarm_" + name) != std::string::npos;
  })) << "node "
      << node.id();
  const HttpReply health = Http(node.http_port(), "GET", "/-/health");
  EXPECT_EQ(health.status, 503);
  EXPECT_NE(health.body.find("new-cluster"), std::string::npos) << health.body;
  EXPECT_TRUE(Logs(node, "`metaStore new-cluster`"));
}

// The request timeout of these tests exceeds the wait for founders plus an election timeout.
void ExpectNoLeader(const Node& node) {
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(node.redis_port()); }));
  EXPECT_TRUE(Ask(node, {"GET", "k"}).error());
  EXPECT_EQ(node.Metric("raft_term"), 0);
}

TEST(FoundingTest, EmptyNodesFoundNoClusterBesideAPeerWithData) {
  Cluster cluster(3);
  cluster.StartAll();
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Writes(cluster.node(i)));
  cluster.KillAll();
  for (int i = 1; i < 3; ++i) std::filesystem::remove_all(cluster.node(i).data_dir());
  cluster.StartAll();
  for (int i = 1; i < 3; ++i) ASSERT_TRUE(Logs(cluster.node(i), "no leader offers a replacement"));
  cluster.node(0).Kill();
  for (int i = 1; i < 3; ++i) {
    EXPECT_TRUE(Logs(cluster.node(i), "another may have data"));
    EXPECT_FALSE(PortAnswers(cluster.node(i).redis_port()));
  }
}

// Nodes 1 and 3 have never seen each other's disks, and their terms are equal.
TEST(FoundingTest, TwoHistoriesOfTheSameListRefuseEachOtherAndRaiseAnAlarm) {
  Cluster cluster(3, {"--require-all-founders", "no"});
  for (const int other : {0, 2}) {
    std::filesystem::remove_all(cluster.node(1).data_dir());
    cluster.Start(1);
    cluster.Start(other);
    ASSERT_TRUE(Writes(cluster.node(other)));
    ASSERT_TRUE(Writes(cluster.node(other)));
    cluster.node(1).Kill();
    cluster.node(other).Kill();
  }
  cluster.Start(0);
  cluster.Start(2);
  ExpectAlarm(cluster.node(0), "two_histories");
  ExpectAlarm(cluster.node(2), "two_histories");
}

TEST(FoundingTest, TheFoundersWaitForTheLastOneAndOnlyOnce) {
  Cluster cluster(3, {"--request-timeout", "4500"});
  cluster.Start(0);
  cluster.Start(1);
  ExpectNoLeader(cluster.node(1));
  cluster.Start(2);
  ASSERT_TRUE(cluster.WaitReady());
  cluster.KillAll();
  cluster.Start(0);
  cluster.Start(1);
  EXPECT_TRUE(Writes(cluster.node(0)));
}

// With two nodes, every write needs the link between them.
TEST(ClusterSecretTest, ItIsIntroducedAndRotatedNodeByNode) {
  Cluster cluster(2, {"--election-timeout", "250"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const auto restart = [&cluster](int i, const std::string& secrets) {
    cluster.node(i).Kill();
    cluster.node(i).extra_flags = {"--election-timeout", "250", "--cluster-secret", secrets};
    cluster.Start(i);
  };
  for (const char* secrets : {"first,none", "first", "first,second", "second"}) {
    for (const int i : {0, 1}) {
      restart(i, secrets);
      ASSERT_TRUE(Writes(cluster.node(i))) << secrets;
    }
  }
  restart(1, "none");
  EXPECT_TRUE(Logs(cluster.node(1), "cluster-secret is missing or wrong"));
  EXPECT_TRUE(Logs(cluster.node(0), "does not prove this node's cluster-secret"));
}

class JoinTest : public ::testing::Test {
 protected:
  void StartFirst(const Words& flags) {
    first_.extra_flags = flags;
    first_.Start(first_.peer_url());
    ASSERT_TRUE(Writes(first_));
  }
  Words Command(const Words& flags, int redis_port) const {
    Words argv = {BinaryUnderTest(),
                  "--join",
                  first_.peer_url(),
                  "--peer-url",
                  joiner_.peer_url(),
                  "--data-dir",
                  joiner_.data_dir(),
                  "--port",
                  std::to_string(joiner_.http_port()),
                  "--redis-port",
                  std::to_string(redis_port)};
    argv.insert(argv.end(), flags.begin(), flags.end());
    return argv;
  }
  void ExpectRefused(Client* admin, const Words& flags, const std::string& why, int port = 0) {
    const RunResult run = RunCommand(Command(flags, port != 0 ? port : joiner_.redis_port()));
    EXPECT_EQ(run.exit_code, 1);
    EXPECT_NE(run.output.find(why), std::string::npos) << run.output;
    EXPECT_NE(admin->Run({"INFO", "raft"}).text.find("raft_peers:0"), std::string::npos);
  }
  void ExpectJoined(const Words& flags, const std::string& password = "") {
    const Process process(Command(flags, joiner_.redis_port()), cluster_.directory() + "/joiner");
    EXPECT_TRUE(WaitFor([&] {
      Client client(joiner_.redis_port());
      return (password.empty() || client.Run({"AUTH", password}).ok()) &&
             client.Run({"GET", "k"}).text == "v";
    }));
    EXPECT_EQ(Ask(joiner_, {"GET", "k"}).text.starts_with("NOAUTH"), !password.empty());
  }

  Cluster cluster_{2};
  Node& first_ = cluster_.node(0);
  Node& joiner_ = cluster_.node(1);
};

TEST_F(JoinTest, AProtectedClusterNeedsAUserWhoMayAddMembers) {
  StartFirst({});
  Client admin(first_.redis_port());
  ASSERT_TRUE(admin.Run({"ACL", "SETUSER", "reader", "on", ">r", "+get"}).ok());
  ASSERT_TRUE(admin.Run({"CONFIG", "SET", "requirepass", "right"}).ok());
  ExpectRefused(&admin, {}, "join-password");
  ExpectRefused(&admin, {"--requirepass", "wrong"}, "join-password");
  ExpectRefused(&admin, {"--join-user", "reader", "--join-password", "r"}, "RAFT ADD");
  ExpectJoined({"--join-password", "right"}, "right");
}

TEST_F(JoinTest, AClusterWithASecretNeedsThatSecret) {
  StartFirst({"--cluster-secret", "right"});
  Client admin(first_.redis_port());
  ExpectRefused(&admin, {}, "cluster-secret");
  ExpectRefused(&admin, {"--cluster-secret", "wrong"}, "cluster-secret");
  ExpectJoined({"--cluster-secret", "right"});
}

TEST_F(JoinTest, ANodeThatCouldNotRunIsNotAdded) {
  StartFirst({});
  Client admin(first_.redis_port());
  ExpectRefused(&admin, {}, "--redis-port", first_.redis_port());
  ExpectRefused(&admin, {"--cluster-secret", "unknown-to-the-cluster"}, "cluster-secret");
}

}  // namespace
}  // namespace metastore::cluster_test
