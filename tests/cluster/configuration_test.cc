// Nodes that are configured through files of Redis, declared users and the environment.
#include <gtest/gtest.h>

#include <csignal>
#include <filesystem>
#include <fstream>

#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"

namespace metastore::cluster_test {
namespace {

using Words = std::vector<std::string>;

// The reply to `command`, or the error of AUTH. Every user's password is "pw".
std::string RunAs(const Node& node, const std::string& user, const Words& command) {
  EXPECT_TRUE(WaitFor([&] { return PortAnswers(node.redis_port()); })) << node.LogText();
  Reply reply;
  // A node closes the clients that logged in before it had a quorum.
  EXPECT_TRUE(WaitFor([&] {
    Client client(node.redis_port());
    reply = client.Run({"AUTH", user, "pw"});
    if (reply.ok()) reply = client.Run(command);
    return !reply.lost() && !reply.text.starts_with("CLUSTERDOWN") &&
           !reply.text.starts_with("NOAUTH");
  }));
  return reply.text;
}

bool CanLogIn(const Node& node, const std::string& user) {
  // After this write the node has applied all earlier changes.
  EXPECT_EQ(RunAs(node, "admin", {"SET", "k", "v"}), "OK");
  return Client(node.redis_port()).Run({"AUTH", user, "pw"}).ok();
}

void WriteUsers(const std::string& path, const std::string& others) {
  std::ofstream(path) << "user default off\nuser admin on >pw ~* &* +@all\n" << others;
}

TEST(ConfigurationTest, ANodeRunsFromAStockRedisFileAndTheEnvironment) {
  const ScratchDirectory scratch;
  const FreePort redis;
  const FreePort http;
  const std::string& dir = scratch.path();
  std::ofstream(dir + "/secret") << "pw\n";
  std::ofstream(dir + "/conf") << "include tests/config/testdata/redis-7.0.conf\nport "
                               << redis.text() << "\npidfile pid\nlogfile log\ndir " << dir;
  Process node({"env", "TZ=XYZ+3:30", "METASTORE_LOG_FORMAT=json",
                "METASTORE_REQUIREPASS_FILE=" + dir + "/secret", BinaryUnderTest(), dir + "/conf",
                "--port", http.text(), "--appendonly", "yes"},
               dir + "/out");
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(http.number()); })) << ReadFile(dir + "/out");
  Client client(redis.number());
  EXPECT_TRUE(client.Run({"AUTH", "pw"}).ok());
  EXPECT_TRUE(client.Run({"SET", "k", "v"}).ok());
  EXPECT_EQ(Client(http.number()).Run({"GET", "k"}).text,
            "ERR this is the HTTP port; connect Redis clients to port " + redis.text());
  EXPECT_EQ(ReadFile(dir + "/pid"), std::to_string(node.pid()) + "\n");
  EXPECT_NE(ReadFile(dir + "/log").find(R"(-03:30","level":"warning")"), std::string::npos);
  node.Signal(SIGTERM);
  ASSERT_TRUE(node.WaitExit());
  EXPECT_FALSE(std::filesystem::exists(dir + "/pid"));
}

TEST(ConfigurationTest, CheckConfigPrintsTheResultOrAllErrors) {
  const RunResult good =
      RunCommand({BinaryUnderTest(), "check-config", "--requirepass", "pw", "--timeout", "1m"});
  EXPECT_EQ(good.exit_code, 0);
  EXPECT_EQ(good.output, "requirepass (hidden)\ntimeout 60\nconfiguration OK\n");
  const RunResult bad = RunCommand({BinaryUnderTest(), "check-config", "--x", "--timeout", "x"});
  EXPECT_EQ(bad.exit_code, 2);
  EXPECT_EQ(CountLines(bad.output), 2) << bad.output;
  EXPECT_EQ(RunCommand({BinaryUnderTest(), "check-config", "--tls-http"}).exit_code, 2);
}

TEST(ConfigurationTest, DeclaredUsersHoldBeforeAQuorumAndThenOnEveryNode) {
  Cluster cluster(3);
  const std::string file = cluster.directory() + "/conf";
  WriteUsers(file, "user app on >pw ~app:* +@all (~other:* +get)\n");
  // The first write waits for the other nodes to start and for an election.
  cluster.node(0).extra_flags = {"--config", file, "--request-timeout", "60000"};
  cluster.Start(0);
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(cluster.node(0).http_port()); }));
  EXPECT_TRUE(
      Client(cluster.node(0).redis_port()).Run({"CONFIG", "GET", "*"}).text.starts_with("NOAUTH"));
  // The founders know each other by the administrator's password. Only one declares `app`.
  WriteUsers(file + ".others", "");
  for (const int i : {1, 2}) {
    cluster.node(i).extra_flags = {"--config", file + ".others"};
    cluster.Start(i);
  }
  EXPECT_EQ(RunAs(cluster.node(0), "app", {"SET", "app:k", "v"}), "OK");
  EXPECT_EQ(RunAs(cluster.node(2), "app", {"GET", "app:k"}), "v");
  EXPECT_NE(RunAs(cluster.node(2), "app", {"EVAL", "return redis.call('set', 'k', 'v')", "0"})
                .find("ACL failure"),
            std::string::npos);
}

TEST(ConfigurationTest, ARestartAppliesOnlyTheUserLinesThatChanged) {
  Cluster cluster(1);
  Node& node = cluster.node(0);
  const std::string file = cluster.directory() + "/acl";
  WriteUsers(file, "user revoked on >pw\nuser removed on >pw\nuser edited off >pw\n");
  node.extra_flags = {"--aclfile", file};
  cluster.Start(0);
  EXPECT_TRUE(CanLogIn(node, "removed"));
  EXPECT_EQ(RunAs(node, "admin", {"ACL", "SETUSER", "revoked", "off"}), "OK");
  EXPECT_EQ(RunAs(node, "admin", {"ACL", "SETUSER", "created", "on", ">pw"}), "OK");
  node.Kill();
  WriteUsers(file, "user revoked on >pw\nuser edited on >pw\n");
  cluster.Start(0);
  EXPECT_FALSE(CanLogIn(node, "revoked"));
  EXPECT_FALSE(CanLogIn(node, "removed"));
  EXPECT_TRUE(CanLogIn(node, "edited"));
  EXPECT_TRUE(CanLogIn(node, "created"));
}

TEST(ConfigurationTest, AclLoadIsAllOrNothingAndReadsWhatAclSaveWrote) {
  Cluster cluster(1);
  Node& node = cluster.node(0);
  const std::string file = cluster.directory() + "/acl";
  WriteUsers(file, "user old on >pw\n");
  node.extra_flags = {"--aclfile", file, "--slowlog-log-slower-than", "0"};
  cluster.Start(0);
  ASSERT_EQ(RunAs(node, "admin", {"ACL", "SAVE"}), "OK");
  const std::string saved = ReadFile(file);
  EXPECT_EQ(saved.find(">pw"), std::string::npos);
  WriteUsers(file, "user new on >pw\nuser bad +nosuch\n");
  EXPECT_NE(RunAs(node, "admin", {"ACL", "LOAD"}).find("acl:4: "), std::string::npos);
  EXPECT_FALSE(CanLogIn(node, "new"));
  WriteUsers(file, "user new on >pw\n");
  EXPECT_EQ(RunAs(node, "admin", {"ACL", "LOAD"}), "OK");
  EXPECT_TRUE(CanLogIn(node, "new"));
  EXPECT_FALSE(CanLogIn(node, "old"));
  node.Kill();
  std::ofstream(file) << saved;
  cluster.Start(0);
  EXPECT_FALSE(CanLogIn(node, "new"));
  EXPECT_FALSE(CanLogIn(node, "old")) << "a file has brought back a revoked password";
  EXPECT_EQ(RunAs(node, "admin", {"ACL", "LOAD"}), "OK");
  EXPECT_TRUE(CanLogIn(node, "old"));
}

}  // namespace
}  // namespace metastore::cluster_test
