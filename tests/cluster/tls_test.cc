// Real processes that speak TLS: with each other, with redis-cli and with curl.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"
#include "tests/cluster/load.h"
#include "tests/support/certificates.h"

namespace metastore::cluster_test {
namespace {

class TlsTest : public testing::Test {
 protected:
  TlsTest() : ca_(scratch_.path(), "ca"), files_(ca_.Issue("node")) {}

  std::vector<std::string> Flags(const std::vector<std::string>& more) const {
    std::vector<std::string> flags = {"--tls-cert-file",    files_.certificate,
                                      "--tls-key-file",     files_.key,
                                      "--tls-ca-cert-file", ca_.certificate_file()};
    flags.insert(flags.end(), more.begin(), more.end());
    return flags;
  }
  std::string RedisCli(int port, const std::vector<std::string>& command) const {
    std::vector<std::string> argv = {
        "redis-cli", "--tls",    "--cacert", ca_.certificate_file(), "--cert", files_.certificate,
        "--key",     files_.key, "-p",       std::to_string(port)};
    argv.insert(argv.end(), command.begin(), command.end());
    return RunCommand(argv).output;
  }

  ScratchDirectory scratch_;
  test::Authority ca_;
  test::Authority::Files files_;
};

TEST_F(TlsTest, TheLeaderOfThreeKilledUnderLoadIsAPauseWithTlsBetweenThem) {
  Cluster cluster(3, Flags({"--tls-cluster", "yes"}));
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Load load(&cluster, 2);
  for (int round = 0; round < std::max(1, EnvNumber("ROUNDS", 20) / 4); ++round) {
    for (int n = 0; n < 3; ++n) ASSERT_TRUE(load.WaitForReplies(n, 20)) << "round " << round;
    const int leader = cluster.WaitLeader();
    ASSERT_GE(leader, 0);
    load.NodeGoesDown(leader);
    cluster.node(leader).Kill();
    for (int n = 0; n < 3; ++n) {
      if (n == leader) continue;
      ASSERT_TRUE(load.WaitForReplies(n, 5)) << "round " << round << ", node " << n + 1;
    }
    cluster.Start(leader);
    load.NodeIsBack(leader);
  }
  ASSERT_TRUE(cluster.WaitReady());
  load.Stop();
  EXPECT_EQ(load.Faults(), "");
  for (int n = 0; n < 3; ++n) EXPECT_EQ(load.Verify(n), "");
}

TEST_F(TlsTest, ANodeJoinsByTlsAndOneWithoutItHearsWhyNot) {
  Cluster cluster(2, Flags({"--tls-cluster", "yes"}));
  cluster.node(0).Start(cluster.node(0).peer_url());
  ASSERT_TRUE(WaitFor([&] {
    return Client(cluster.node(0).redis_port()).Run({"SET", "k", "v"}).ok();
  }));
  Node& joiner = cluster.node(1);
  const std::vector<std::string> join = {BinaryUnderTest(),
                                         "--join",
                                         cluster.node(0).peer_url(),
                                         "--peer-url",
                                         joiner.peer_url(),
                                         "--data-dir",
                                         joiner.data_dir(),
                                         "--redis-port",
                                         std::to_string(joiner.redis_port()),
                                         "--port",
                                         std::to_string(joiner.http_port())};
  const RunResult refused = RunCommand(join);
  EXPECT_EQ(refused.exit_code, 1);
  EXPECT_NE(refused.output.find("needs tls-cluster yes on every node"), std::string::npos)
      << refused.output;
  std::vector<std::string> by_tls = join;
  for (const std::string& flag : Flags({"--tls-cluster", "yes"})) by_tls.push_back(flag);
  Process process(by_tls, joiner.log_file());
  EXPECT_TRUE(WaitFor([&] {
    return Client(joiner.redis_port()).Run({"GET", "k"}).ToString() == "\"v\"";
  })) << ReadFile(joiner.log_file());
}

TEST_F(TlsTest, RedisCliFindsTheOthersByTlsAndCertificatesAreRenewed) {
  const FreePort port;
  Cluster cluster(1, Flags({"--cluster-enabled", "yes", "--tls-port", port.text()}));
  cluster.Start(0);
  ASSERT_TRUE(cluster.WaitReady());
  EXPECT_EQ(RedisCli(port.number(), {"SET", "k", "v"}), "OK\n");
  // Clients are told the ports of their own kind.
  const std::string plain = std::to_string(cluster.node(0).redis_port());
  ASSERT_TRUE(WaitFor([&] {
    return RedisCli(port.number(), {"CLUSTER", "SLOTS"}).find("\n" + port.text() + "\n") !=
           std::string::npos;
  }));
  // The leader is recorded in a later entry than its address.
  ASSERT_TRUE(WaitFor([&] {
    return RedisCli(port.number(), {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m"}) ==
           "127.0.0.1\n" + port.text() + "\n";
  }));
  EXPECT_EQ(Client(cluster.node(0).redis_port())
                .Run({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m"})
                .elements.at(1)
                .text,
            plain);
  // The same names, other files; then one that is none.
  const test::Authority::Files old = files_;
  const test::Authority next(scratch_.path(), "next-ca");
  const test::Authority::Files renewed = next.Issue("node");
  ASSERT_EQ(renewed.certificate, old.certificate);
  EXPECT_EQ(Client(cluster.node(0).redis_port())
                .Run({"CONFIG", "SET", "tls-ca-cert-file", next.certificate_file()})
                .ToString(),
            "OK");
  EXPECT_NE(RedisCli(port.number(), {"GET", "k"}), "v\n") << "of a CA that this client trusts not";
  EXPECT_EQ(Client(cluster.node(0).redis_port())
                .Run({"CONFIG", "SET", "timeout", "7", "tls-cert-file", "/none"})
                .text,
            "ERR CONFIG SET failed (possibly related to argument 'tls-cert-file') - Unable to "
            "update TLS configuration. Check server logs.");
  EXPECT_EQ(
      Client(cluster.node(0).redis_port()).Run({"CONFIG", "GET", "timeout"}).elements.at(1).text,
      "0");
  const std::string reply =
      RunCommand({"redis-cli", "--tls", "--cacert", next.certificate_file(), "--cert",
                  renewed.certificate, "--key", renewed.key, "-p", port.text(), "GET", "k"})
          .output;
  EXPECT_EQ(reply, "v\n");
}

TEST_F(TlsTest, ABadFileEndsTheStartWithASentence) {
  Cluster cluster(1, Flags({"--tls-port", "1", "--tls-key-file", "/none"}));
  std::vector<std::string> argv = cluster.node(0).CommandLine(cluster.urls());
  // The last of a flag that stands twice is an error of its own.
  argv.erase(std::find(argv.begin(), argv.end(), "--tls-key-file"),
             std::find(argv.begin(), argv.end(), "--tls-key-file") + 2);
  const RunResult result = RunCommand(argv);
  EXPECT_EQ(result.exit_code, 2);
  EXPECT_NE(
      result.output.find("metaStore: cannot load tls-key-file /none: No such file or directory\n"),
      std::string::npos)
      << result.output;
}

}  // namespace
}  // namespace metastore::cluster_test
