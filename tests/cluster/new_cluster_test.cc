// What an operator does when a majority is lost for good, or when yesterday is wanted back.
#include <gtest/gtest.h>

#include <filesystem>
#include <optional>

#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"

namespace metastore::cluster_test {
namespace {

RunResult NewCluster(const std::string& directory, const std::string& peer_url = "") {
  std::vector<std::string> argv = {BinaryUnderTest(), "new-cluster", "--data-dir", directory};
  if (!peer_url.empty()) argv.insert(argv.end(), {"--peer-url", peer_url});
  return RunCommand(argv);
}

std::string Ask(Node& node, const std::vector<std::string>& command) {
  return Client(node.redis_port()).Run(command).ToString();
}
bool Serves(Node& node) { return node.Running() && Ask(node, {"GET", "nothing"}) == "(nil)"; }

// A new node at the place of one that is gone.
void Replace(Cluster& cluster, int index, Node& member) {
  Node& node = cluster.node(index);
  const std::string id = std::to_string(node.id());
  std::filesystem::rename(node.data_dir(), node.data_dir() + ".gone");
  ASSERT_EQ(Ask(member, {"RAFT", "ADD", id, node.peer_url()}), id);
  node.extra_flags = {"--join"};
  cluster.Start(index);
  ASSERT_TRUE(WaitFor([&] { return Serves(node); })) << node.LogText();
}

// What an operator makes of a node's last backup, beside its old cluster, which goes on.
class Restored {
 public:
  Restored(const Node& node, const std::string& directory) : directory_(directory) {
    std::filesystem::copy(node.data_dir() + "/backup", directory,
                          std::filesystem::copy_options::recursive);
  }
  void Start() {
    const RunResult result = NewCluster(directory_, "http://127.0.0.1:" + peer_.text());
    ASSERT_EQ(result.exit_code, 0) << result.output;
    EXPECT_EQ(RunCommand({BinaryUnderTest(), "check", "--data-dir", directory_}).exit_code, 0);
    process_.emplace(
        std::vector<std::string>{BinaryUnderTest(), "--data-dir", directory_, "--redis-port",
                                 redis_.text(), "--port", http_.text()},
        directory_ + ".log");
    ASSERT_TRUE(WaitFor([&] { return PortAnswers(redis_.number()) && Ask("nothing") == "(nil)"; }))
        << ReadFile(directory_ + ".log");
    EXPECT_TRUE(PortAnswers(peer_.number())) << "others can join it";
  }
  std::string Ask(const std::string& key) {
    return Client(redis_.number()).Run({"GET", key}).ToString();
  }
  int redis_port() const { return redis_.number(); }

 private:
  const std::string directory_;
  FreePort redis_, http_, peer_;
  std::optional<Process> process_;
};

TEST(NewClusterTest, OneOfThreeGoesOnWhenTheOthersAreLost) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Node& survivor = cluster.node(1);
  {
    Client client(survivor.redis_port());
    for (int i = 0; i < 500; ++i) ASSERT_EQ(client.Run({"INCR", "counter"}).integer, i + 1);
  }
  RunResult result = NewCluster(survivor.data_dir());
  EXPECT_EQ(result.exit_code, 1);
  EXPECT_NE(result.output.find("in use by another process"), std::string::npos) << result.output;
  cluster.KillAll();

  result = NewCluster(survivor.data_dir());
  ASSERT_EQ(result.exit_code, 0) << result.output;
  // Whoever is not sure that it was done does it again.
  ASSERT_EQ(NewCluster(survivor.data_dir()).exit_code, 0);
  cluster.Start(1);
  ASSERT_TRUE(WaitFor([&] { return Serves(survivor); })) << survivor.LogText();
  EXPECT_EQ(Ask(survivor, {"INCR", "counter"}), "501");
  for (int lost : {0, 2}) Replace(cluster, lost, survivor);
  // Each one's own writes count, although the state knows of earlier ones under its number.
  for (int n = 0; n < 3; ++n) {
    EXPECT_EQ(Ask(cluster.node(n), {"INCR", "counter"}), std::to_string(502 + n));
  }

  // One that was not lost after all is a stranger: it neither serves nor disturbs.
  Node& returned = cluster.node(2);
  returned.Kill();
  std::filesystem::rename(returned.data_dir(), returned.data_dir() + ".new");
  std::filesystem::rename(returned.data_dir() + ".gone", returned.data_dir());
  returned.extra_flags.clear();
  cluster.Start(2);
  ASSERT_TRUE(WaitFor(
      [&] { return returned.LogText().find("belongs to another cluster") != std::string::npos; }));
  EXPECT_EQ(Ask(survivor, {"INCR", "counter"}), "505");
  EXPECT_EQ(Ask(cluster.node(0), {"GET", "counter"}), "\"505\"");
  EXPECT_EQ(Ask(returned, {"GET", "counter"}).find("(error) CLUSTERDOWN"), 0u);

  // A node that was added to its cluster founds one as well.
  ASSERT_EQ(Ask(cluster.node(0), {"SAVE"}), "OK");
  Restored restored(cluster.node(0), cluster.directory() + "/restored");
  restored.Start();
  EXPECT_EQ(restored.Ask("counter"), "\"505\"");
}

TEST(NewClusterTest, AChangeOfMembersThatWasNeverDecidedIsForgotten) {
  // The leader must stay in office until the change reaches it.
  Cluster cluster(3, {"--request-timeout", "1000", "--election-timeout", "3000"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  Node& survivor = cluster.node(leader);
  ASSERT_EQ(Ask(survivor, {"SET", "key", "value"}), "OK");
  for (int n = 0; n < 3; ++n) {
    if (n != leader) cluster.node(n).Kill();
  }
  // It still leads, and nobody is left who could agree.
  const Node& one = cluster.node((leader + 1) % 3);
  const Node& other = cluster.node((leader + 2) % 3);
  EXPECT_EQ(Ask(survivor, {"RAFT", "REMOVE", std::to_string(one.id()), std::to_string(other.id())})
                .find("(error)"),
            0u);
  const std::string status = Ask(survivor, {"RAFT", "STATUS"});
  EXPECT_NE(status.find("\"joint\" 1"), std::string::npos) << status;
  survivor.Kill();

  const RunResult result = NewCluster(survivor.data_dir());
  ASSERT_EQ(result.exit_code, 0) << result.output;
  cluster.Start(leader);
  ASSERT_TRUE(WaitFor([&] { return Serves(survivor); })) << survivor.LogText();
  EXPECT_EQ(Ask(survivor, {"GET", "key"}), "\"value\"");
  const std::string members = Ask(survivor, {"RAFT", "MEMBERS"});
  EXPECT_NE(members.find(survivor.peer_url()), std::string::npos) << members;
  EXPECT_EQ(members.find(other.peer_url()), std::string::npos) << members;
}

TEST(NewClusterTest, ABackupOfARunningNodeHoldsWhatItHadAcknowledged) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Node& node = cluster.node(2);
  Client client(node.redis_port());
  for (int round = 1; round <= 3; ++round) {
    // As if the last one could not be removed.
    std::filesystem::create_directories(node.data_dir() + "/backup.old/db");
    // Writes go on meanwhile.
    for (int i = 0; i < 300; ++i) client.Append({"RPUSH", "list", std::to_string(round)});
    client.Append({"SET", "round", std::to_string(round)});
    client.Append({"SAVE"});
    for (int i = 0; i < 301; ++i) ASSERT_FALSE(client.Receive().failed());
    Client other(cluster.node(0).redis_port());
    for (int i = 0; i < 50; ++i) other.Run({"INCR", "other"});
    ASSERT_EQ(client.Receive().ToString(), "OK");
  }
  ASSERT_EQ(Ask(node, {"SET", "round", "later"}), "OK");

  RunResult result = NewCluster(node.data_dir() + "/backup");
  EXPECT_EQ(result.exit_code, 1);
  EXPECT_NE(result.output.find("copy it"), std::string::npos) << result.output;
  const std::string backup = cluster.directory() + "/restored";
  Restored restored(node, backup);
  const std::string binary = BinaryUnderTest();
  EXPECT_EQ(RunCommand({binary, "check", "--data-dir", backup}).exit_code, 0);
  result = RunCommand({binary, "--data-dir", backup, "--redis-port", "0"});
  EXPECT_EQ(result.exit_code, 1);
  EXPECT_NE(result.output.find("is a backup"), std::string::npos) << result.output;

  restored.Start();
  EXPECT_EQ(restored.Ask("round"), "\"3\"");
  Client again(restored.redis_port());
  EXPECT_EQ(again.Run({"LLEN", "list"}).integer, 900);
  EXPECT_EQ(again.Run({"SET", "round", "other"}).ToString(), "OK");
  EXPECT_EQ(Ask(node, {"GET", "round"}), "\"later\"");
}

// A node serves reads only when it has applied its log again, and so it is with backups.
TEST(NewClusterTest, ABackupRightAfterARestartLacksNothing) {
  // SAVE waits for the replay, which takes seconds on a busy machine.
  Cluster cluster(1, {"--request-timeout", "60000"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Node& node = cluster.node(0);
  // As slow the second time.
  const std::string script = "for i = 1, 50000 do redis.call('INCR', KEYS[1]) end";
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Ask(node, {"EVAL", script, "1", "counter"}), "(nil)");
  node.Kill();
  cluster.Start(0);
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(node.redis_port()); }));
  ASSERT_EQ(Ask(node, {"SAVE"}), "OK");
  Restored restored(node, cluster.directory() + "/restored");
  restored.Start();
  EXPECT_EQ(restored.Ask("counter"), "\"1000000\"");
}

// A member's directory as it was, among others that went on.
TEST(NewClusterTest, CopiesOfDifferentMomentsEndWithWhatIsToBeDone) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  cluster.KillAll();
  Node& node = cluster.node(0);
  std::filesystem::copy(node.data_dir(), node.data_dir() + ".copy",
                        std::filesystem::copy_options::recursive);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  {
    Client client(node.redis_port());
    for (int i = 0; i < 300; ++i) ASSERT_EQ(client.Run({"INCR", "counter"}).integer, i + 1);
  }
  // This write needs both others. If one were behind, the old copy's vote could make it the leader.
  node.Kill();
  ASSERT_TRUE(WaitFor([&] { return Ask(cluster.node(1), {"SET", "both", "1"}) == "OK"; }));
  cluster.KillAll();
  std::filesystem::rename(node.data_dir(), node.data_dir() + ".newer");
  std::filesystem::rename(node.data_dir() + ".copy", node.data_dir());
  cluster.StartAll();
  ASSERT_TRUE(node.process().WaitExit()) << node.LogText();
  EXPECT_EQ(node.process().exit_code(), 4) << node.LogText();
  EXPECT_NE(node.LogText().find("restored from"), std::string::npos) << node.LogText();
  EXPECT_EQ(node.LogText().find("CHECK failed"), std::string::npos);
  EXPECT_TRUE(WaitFor([&] { return Ask(cluster.node(1), {"GET", "counter"}) == "\"300\""; }));
}

TEST(NewClusterTest, WithoutAMajorityThereIsNoBackup) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  cluster.node(0).Kill();
  cluster.node(1).Kill();
  Node& node = cluster.node(2);
  // Not before its lease has ended, if it leads.
  EXPECT_TRUE(WaitFor([&] { return Ask(node, {"SAVE"}).find("(error) CLUSTERDOWN") == 0; }));
  EXPECT_NE(Ask(node, {"INFO", "persistence"}).find("rdb_last_bgsave_status:err"),
            std::string::npos);
}

TEST(NewClusterTest, WrongUseIsOneLine) {
  Cluster cluster(1);
  const std::string binary = BinaryUnderTest();
  for (const std::vector<std::string>& argv : std::vector<std::vector<std::string>>{
           {binary, "new-cluster"},
           {binary, "new-cluster", "--data-dir"},
           {binary, "new-cluster", "--data-dir", "d", "--peer-url", "nowhere"},
           {binary, "new-cluster", "--data-dir", cluster.directory() + "/none"},
           {binary, "new-cluster", "--data-dir", cluster.directory()}}) {
    const RunResult result = RunCommand(argv);
    EXPECT_NE(result.exit_code, 0) << result.output;
    EXPECT_EQ(CountLines(result.output), 1) << result.output;
  }
}

}  // namespace
}  // namespace metastore::cluster_test
