// replace-empty-member, and the other parts of starting nodes without an operator.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "disk/data_directory.h"
#include "net/peer/join.h"
#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"

namespace metastore::cluster_test {
namespace {

using Words = std::vector<std::string>;

Reply Ask(const Node& node, const Words& words) { return Client(node.redis_port()).Run(words); }

bool Logs(const Node& node, const std::string& text) {
  return WaitFor([&] { return node.LogText().find(text) != std::string::npos; });
}

Result<net::JoinAnswer> Request(const Node& node, const replica::ReplacementRequest& request = {}) {
  return net::AskToReplace(node.peer_url(), request, {}, static_cast<int>(kLiveness.count()));
}

bool Votes(const Node& node) {
  return WaitFor([&] {
    const std::string health = Http(node.http_port(), "GET", "/-/health").body;
    return health.find(R"("role":"follower")") != std::string::npos ||
           health.find(R"("role":"leader")") != std::string::npos;
  });
}

// The node's command line with `flags` in place of --id and --cluster.
Words WithoutIdentity(const Node& node, const Words& flags) {
  Words argv = node.CommandLine("");
  for (const char* flag : {"--id", "--cluster"}) {
    const auto at = std::find(argv.begin(), argv.end(), flag);
    argv.erase(at, at + 2);
  }
  argv.insert(argv.end(), flags.begin(), flags.end());
  return argv;
}

class ReplacementTest : public testing::Test {
 protected:
  void Found(int nodes) {
    cluster_ = std::make_unique<Cluster>(
        nodes, Words{"--replace-empty-member", "yes", "--election-timeout", "400",
                     "--request-timeout", "1000"});
    cluster_->StartAll();
    ExpectWhole();
  }
  Node& node(int i) { return cluster_->node(i); }
  void Wipe(int i) {
    if (node(i).Running()) node(i).Kill();
    std::filesystem::remove_all(node(i).data_dir());
    std::filesystem::remove(node(i).log_file());
  }
  void Lead(int i) {
    ASSERT_TRUE(WaitFor([&] {
      return Ask(node(i), {"RAFT", "TRANSFER", std::to_string(i + 1)}).ok() &&
             cluster_->WaitLeader() == i;
    }));
  }
  // The node accepts a write and has all earlier ones.
  void ExpectHistory(const Node& member) {
    const Words add = {"SADD", "history", std::to_string(++writes_)};
    ASSERT_TRUE(WaitFor([&] { return !Ask(member, add).failed(); })) << member.id();
    Reply count;
    ASSERT_TRUE(WaitFor([&] { return !(count = Ask(member, {"SCARD", "history"})).failed(); }));
    EXPECT_EQ(count.integer, writes_) << member.id();
  }
  void ExpectWhole() {
    for (int i = 0; i < cluster_->size() && !HasFailure(); ++i) {
      ExpectHistory(node(i));
      EXPECT_TRUE(Votes(node(i))) << i + 1;
    }
  }
  void ExpectWaiting(int i, const std::string& reason) {
    EXPECT_TRUE(Logs(node(i), reason)) << reason;
    EXPECT_FALSE(std::filesystem::exists(node(i).data_dir() + "/IDENTITY"));
    EXPECT_FALSE(PortAnswers(node(i).redis_port()));
  }
  // Acts as the empty node `i` until `stop` holds for an answer, which it returns.
  net::JoinAnswer ReplaceUntil(int i, const std::function<bool(const net::JoinAnswer&)>& stop) {
    replica::ReplacementRequest request{static_cast<raft::NodeId>(node(i).id()),
                                        node(i).peer_url()};
    net::JoinAnswer last;
    EXPECT_TRUE(WaitFor([&] {
      const auto answer = Request(node(std::max(0, cluster_->WaitLeader())), request);
      if (!answer.ok()) return false;
      last = *answer;
      request.membership_index = last.membership_index;
      if (last.added.index != 0) request.added = last.added;
      return stop(last);
    }));
    return last;
  }

  std::unique_ptr<Cluster> cluster_;
  int64_t writes_ = 0;
};

TEST_F(ReplacementTest, HistoryOutlivesEveryOriginalDisk) {
  Found(3);
  for (int i = 0; i < 3; ++i) {
    Lead(i);
    Wipe(i);
    cluster_->Start(i);
    ExpectWhole();
    EXPECT_TRUE(Logs(node(i), "added as learner " + std::to_string(i + 1)));
  }
}

TEST_F(ReplacementTest, TwoOfFiveAreReplacedTogetherAndAnAbsentMemberFollowsAReplacedLeader) {
  Found(5);
  for (const int i : {0, 1}) Wipe(i);
  for (const int i : {0, 1}) cluster_->Start(i);
  ExpectWhole();
  Lead(2);
  ExpectHistory(node(4));
  node(4).Kill();
  Wipe(2);
  cluster_->Start(2);
  ExpectHistory(node(2));
  Lead(2);
  cluster_->Start(4);
  ExpectWhole();
}

TEST_F(ReplacementTest, AnEmptyMajorityWaitsUntilTheSurvivorIsMadeANewCluster) {
  Found(3);
  Lead(0);
  for (const int i : {1, 2}) Wipe(i);
  for (const int i : {1, 2}) cluster_->Start(i);
  for (const int i : {1, 2}) ExpectWaiting(i, "no leader offers a replacement");
  EXPECT_EQ(Request(node(0))->members.size(), 3u);

  // Now the empty nodes have never heard of the survivor.
  node(0).Kill();
  for (const int i : {1, 2}) Wipe(i);
  for (const int i : {1, 2}) cluster_->Start(i);
  EXPECT_FALSE(WaitFor([&] { return PortAnswers(node(1).redis_port()); }, Millis(2000)));
  for (const int i : {1, 2}) ExpectWaiting(i, "another may have data");
  EXPECT_EQ(node(2).Terminate(), 0);

  ASSERT_EQ(
      RunCommand({BinaryUnderTest(), "new-cluster", "--data-dir", node(0).data_dir()}).exit_code,
      0);
  for (const int i : {0, 2}) cluster_->Start(i);
  ExpectWhole();
}

TEST_F(ReplacementTest, AnEmptyNodeDoesNotElectAMemberThatLacksWrites) {
  Found(3);
  Lead(0);
  node(1).Kill();
  ExpectHistory(node(0));
  node(0).Kill();
  Wipe(2);
  for (const int i : {1, 2}) cluster_->Start(i);
  ExpectWaiting(2, "no leader offers a replacement");
  EXPECT_TRUE(Ask(node(1), {"SCARD", "history"}).failed());
  cluster_->Start(0);
  ExpectWhole();
}

TEST_F(ReplacementTest, ItResumesAfterAllNodesCrashAtAnyStep) {
  Found(3);
  enum Step { kRemovalProposed, kAdditionProposed, kIdentityWritten };
  for (const Step step : {kRemovalProposed, kAdditionProposed, kIdentityWritten}) {
    SCOPED_TRACE(step);
    Wipe(2);
    const net::JoinAnswer last = ReplaceUntil(2, [step](const net::JoinAnswer& answer) {
      if (step == kRemovalProposed) return !answer.members.contains(3);
      return step == kAdditionProposed ? answer.added.index != 0 : answer.id != 0;
    });
    for (const int i : {0, 1}) node(i).Kill();
    if (step == kIdentityWritten) {
      ASSERT_TRUE(engine::DataDirectory::Open(node(2).data_dir(), last.cluster, 3).ok());
      std::ofstream(node(2).data_dir() + "/REPLACING")
          << "0 " << last.added.term << " " << last.added.index << "\n";
      cluster_->Start(2);
      ASSERT_TRUE(Logs(node(2), "serving Redis clients"));
      EXPECT_TRUE(Logs(node(2), "recovered term " + std::to_string(last.added.term)));
      EXPECT_TRUE(Request(node(2))->members.empty()) << "it took itself for a founder";
      node(2).Kill();
    }
    cluster_->StartAll();
    ExpectWhole();
    EXPECT_FALSE(std::filesystem::exists(node(2).data_dir() + "/REPLACING"));
  }
}

TEST_F(ReplacementTest, NoMemberIsRemovedForADuplicateAWrongUrlOrADelayedRequest) {
  Found(3);
  const auto waits = [](const std::string& reason) {
    return [reason](const net::JoinAnswer& answer) {
      return answer.wait_reason.find(reason) != std::string::npos;
    };
  };
  const net::JoinAnswer before = ReplaceUntil(2, waits("still in contact"));
  EXPECT_EQ(before.members.size(), 3u);
  Wipe(2);
  const net::JoinAnswer after = ReplaceUntil(2, [](const auto& answer) { return answer.id != 0; });
  const auto refused = [&](const replica::ReplacementRequest& request, const std::string& reason) {
    return WaitFor([&] {
      const auto answer = Request(node(std::max(0, cluster_->WaitLeader())), request);
      return answer.ok() && waits(reason)(*answer) && answer->members.size() == 3;
    });
  };
  EXPECT_TRUE(refused({3, node(2).peer_url(), false, before.membership_index}, "in progress"));
  EXPECT_TRUE(refused({3, node(1).peer_url(), false, after.membership_index}, "correct --id"));
}

TEST_F(ReplacementTest, AJoinedLearnerNeedsThePasswordAndStaysALearner) {
  Found(1);
  Cluster other(1, {"--replace-empty-member", "yes"});
  const Node& learner = other.node(0);
  ASSERT_FALSE(Ask(node(0), {"RAFT", "ADD", "2", learner.peer_url(), "LEARNER"}).failed());
  ASSERT_TRUE(Ask(node(0), {"CONFIG", "SET", "requirepass", "word"}).ok());
  Words argv =
      WithoutIdentity(learner, {"--join", node(0).peer_url(), "--peer-url", learner.peer_url()});
  EXPECT_EQ(RunCommand(argv).exit_code, 1);
  EXPECT_TRUE(Logs(learner, "requires authentication"));
  argv.insert(argv.end(), {"--join-password", "word"});
  const Process process(argv, other.directory() + "/out");
  ASSERT_TRUE(WaitFor([&] {
    Client client(learner.redis_port());
    return client.Run({"AUTH", "word"}).ok() &&
           client.Run({"CONFIG", "SET", "requirepass", ""}).ok();
  }));
  ExpectHistory(learner);
  EXPECT_TRUE(Request(node(0))->permanent_learners.contains(2));

  // The first node's list does not name the learner, which now has the only copy.
  Wipe(0);
  cluster_->Start(0);
  ExpectWaiting(0, "node 2 has data and is not listed");
}

TEST(OwnAddressTest, ThePeerUrlSelectsTheId) {
  Cluster cluster(2);
  const Node& second = cluster.node(1);
  const FreePort unlisted;
  const RunResult wrong = RunCommand(WithoutIdentity(
      second, {"--cluster", cluster.urls(), "--peer-url", "http://127.0.0.1:" + unlisted.text()}));
  EXPECT_EQ(wrong.exit_code, 2);
  EXPECT_TRUE(Logs(second, "is not in cluster"));
  const Process process(
      WithoutIdentity(second, {"--cluster", cluster.urls(), "--peer-url", second.peer_url()}),
      cluster.directory() + "/out");
  EXPECT_TRUE(Logs(second, "node 2 of cluster"));
}

TEST(OwnAddressTest, OnlyAnAnnouncedAddressWithoutAListenerIsWarnedOf) {
  const std::vector<std::pair<Words, bool>> cases = {
      {{"--cluster-announce-ip", "localhost"}, false},
      {{"--cluster-announce-ip", "127.0.0.2"}, true},
      {{"--cluster-announce-port", "7000"}, true}};
  for (const auto& [flags, warns] : cases) {
    Cluster cluster(1, flags);
    cluster.StartAll();
    ASSERT_TRUE(Logs(cluster.node(0), "serving Redis clients"));
    EXPECT_EQ(cluster.node(0).LogText().find("does not listen there") != std::string::npos, warns)
        << flags[1];
  }
}

TEST(OwnAddressTest, ARestoredNodeWithTheDefaultUrlAcceptsAJoin) {
  Cluster cluster(2);
  const Node& first = cluster.node(0);
  const Words argv =
      WithoutIdentity(first, {"--peer-listen", "127.0.0.1:" + std::to_string(first.peer_port())});
  {
    const Process process(argv, cluster.directory() + "/out");
    ASSERT_TRUE(WaitFor([&] { return Ask(first, {"SET", "k", "v"}).ok(); }));
    EXPECT_FALSE(PortAnswers(first.peer_port()));
  }
  ASSERT_EQ(
      RunCommand({BinaryUnderTest(), "new-cluster", "--data-dir", first.data_dir()}).exit_code, 0);
  const Process process(argv, cluster.directory() + "/out");
  EXPECT_TRUE(WaitFor([&] {
    const auto answer = net::AskToJoin(first.peer_url(), cluster.node(1).peer_url(), {},
                                       static_cast<int>(kLiveness.count()));
    return answer.ok() && answer->id == 2;
  }));
}

}  // namespace
}  // namespace metastore::cluster_test
