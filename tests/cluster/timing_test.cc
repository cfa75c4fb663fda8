// Wrong clocks, hung disks, very large writes and founders that start late.
#include <gtest/gtest.h>
#include <poll.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"

namespace metastore::cluster_test {
namespace {

namespace fs = std::filesystem;
using Words = std::vector<std::string>;

constexpr int64_t kYearS = int64_t{365} * 86'400;

std::string Knob(const Node& node) { return node.data_dir() + ".knob"; }

void Preload(Cluster* cluster, const std::string& library, const std::string& variable) {
  const std::string path = fs::read_symlink("/proc/self/exe").parent_path() / library;
  for (int i = 0; i < cluster->size(); ++i) {
    cluster->node(i).prefix = {"env", "LD_PRELOAD=" + path, "ASAN_OPTIONS=verify_asan_link_order=0",
                               variable + "=" + Knob(cluster->node(i))};
  }
}

void ShiftClock(const Node& node, int64_t seconds) {
  fs::remove(Knob(node));
  fs::create_symlink(std::to_string(seconds), Knob(node));
}

int64_t RaftInfo(Client* client, const std::string& field) {
  const std::string text = client->Run({"INFO", "raft"}).text;
  return std::stoll(text.substr(text.find(field + ":") + field.size() + 1));
}

void ExpectTimeToRun(Client* client) {
  const int64_t due_s = std::time(nullptr) + 3600;
  ASSERT_TRUE(client->Run({"SET", "token", "v", "EXAT", std::to_string(due_s)}).ok());
  EXPECT_EQ(client->Run({"EXPIRETIME", "token"}).integer, due_s);
  EXPECT_NEAR(client->Run({"TTL", "token"}).integer, 3600, 100);
  client->Run({"HSET", "hash", "f", "v"});
  client->Run({"HEXPIREAT", "hash", std::to_string(due_s), "FIELDS", "1", "f"});
  const std::string dump = client->Run({"DUMP", "hash"}).text;
  const Words restore = {"RESTORE", "copy",   std::to_string(due_s * 1000),
                         dump,      "ABSTTL", "REPLACE"};
  ASSERT_TRUE(client->Run(restore).ok());
  EXPECT_EQ(client->Run({"EXPIRETIME", "copy"}).integer, due_s);
  EXPECT_EQ(client->Run({"HEXPIRETIME", "copy", "FIELDS", "1", "f"}).elements.at(0).integer, due_s);
  EXPECT_NEAR(std::stod(client->Run({"XADD", "s", "*", "f", "v"}).text) / 1000, due_s - 3600, 100);
  ASSERT_TRUE(client->Run({"SET", "lock", "v", "PX", "50"}).ok());
  EXPECT_TRUE(WaitFor([&] { return client->Run({"GET", "lock"}).null(); }));
}

TEST(ClockTest, ALeaderWhoseClockIsWrongNeitherDestroysKeysNorFreezesTime) {
  Cluster cluster(3);
  Preload(&cluster, "shifted_clock.so", "CLOCK_SHIFT_LINK");
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const Node& leader = cluster.node(cluster.WaitLeader());
  Client client(leader.redis_port());
  ASSERT_TRUE(client.Run({"SET", "session", "v", "EX", "3600"}).ok());
  ShiftClock(leader, kYearS);
  // That takes longer than a step needs to settle.
  ASSERT_TRUE(WaitFor([&] { return leader.Metric("raft_clocks_differ") == 2; }));
  ExpectTimeToRun(&client);
  EXPECT_EQ(client.Run({"GET", "session"}).text, "v");
  EXPECT_EQ(RaftInfo(&client, "raft_expiry_offset_ms"), 0);
}

TEST(ClockTest, AfterAWrongClockExpiredKeysStayExpiredAndTtlsRunAgain) {
  Cluster cluster(1, {"--active-expire", "no"});
  Preload(&cluster, "shifted_clock.so", "CLOCK_SHIFT_LINK");
  Node& node = cluster.node(0);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  {
    Client client(node.redis_port());
    ASSERT_TRUE(client.Run({"SET", "session", "v", "EX", "3600"}).ok());
    ShiftClock(node, kYearS);
    ASSERT_TRUE(WaitFor([&] { return client.Run({"GET", "session"}).null(); }));
  }
  node.Kill();
  ShiftClock(node, 0);
  for (int run = 0; run < 2; ++run) {
    cluster.StartAll();
    ASSERT_TRUE(cluster.WaitReady());
    Client client(node.redis_port());
    EXPECT_TRUE(client.Run({"GET", "session"}).null());
    ExpectTimeToRun(&client);
    ASSERT_EQ(node.Terminate(), 0);
  }
  EXPECT_EQ(RunCommand({BinaryUnderTest(), "check", "--data-dir", node.data_dir()}).exit_code, 0);
}

TEST(ClockTest, OnlyAReadThatFindsSomethingDueWritesAnEntry) {
  // Not by CONFIG SET, which reaches the log some time after its reply on a node that is starting.
  Cluster cluster(1, {"--active-expire", "no"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Client client(cluster.node(0).redis_port());
  ASSERT_TRUE(client.Run({"SET", "live", "v", "EX", "3600"}).ok());
  const std::vector<std::vector<Words>> reads = {
      {{"GET", "k"}, {"GET", "k"}},
      {{"HGETALL", "h"}},
      {{"KEYS", "k"}},
      {{"EVAL_RO", "return redis.call('GET', 'k')", "0"}},
      {{"MULTI"}, {"PING"}, {"GET", "k"}, {"EXEC"}},
      {{"WATCH", "k"}}};
  for (const std::vector<Words>& pipeline : reads) {
    SCOPED_TRACE(pipeline[0][0]);
    ASSERT_FALSE(
        client
            .Run({"EVAL",
                  "redis.call('SET', 'k', 'stale', 'PX', 1) redis.call('HSET', 'h', 'f', 'stale') "
                  "redis.call('HPEXPIRE', 'h', 1, 'FIELDS', 1, 'f')",
                  "0"})
            .failed());
    const int64_t index = RaftInfo(&client, "raft_applied_index");
    ASSERT_TRUE(WaitFor([due_ms = NowMs() + 5] { return NowMs() > due_ms; }));
    EXPECT_EQ(client.Run({"GET", "live"}).text, "v");
    EXPECT_EQ(RaftInfo(&client, "raft_applied_index"), index);
    for (const Words& words : pipeline) client.Append(words);
    for (size_t i = 0; i < pipeline.size(); ++i) {
      const Reply reply = client.Receive();
      EXPECT_FALSE(reply.failed() || reply.text == "stale") << reply.ToString();
      EXPECT_TRUE(reply.elements.empty() || reply.elements.back().null()) << reply.ToString();
    }
    EXPECT_EQ(RaftInfo(&client, "raft_applied_index"), index + 1);
  }
}

TEST(HungDiskTest, RequestsTimeOutOnASingleNodeAndOnAFollower) {
  for (const int nodes : {1, 3}) {
    Cluster cluster(nodes, {"--request-timeout", "1000"});
    Preload(&cluster, "hanging_disk.so", "DISK_HANGS_WHILE");
    cluster.StartAll();
    ASSERT_TRUE(cluster.WaitReady());
    const Node& node = cluster.node(cluster.Other(cluster.WaitLeader()));
    Client client(node.redis_port());
    // After some quick syncs a single node's io loop does them itself.
    for (int i = 0; i < 20; ++i) client.Run({"SET", "k", "old"});
    // A follower that was away closes the connections that have written.
    Client reader(node.redis_port());
    ASSERT_EQ(reader.Run({"GET", "k"}).text, "old");
    std::ofstream(Knob(node)).close();
    // If the disk hangs on one of the node's own entries, the write never enters the log.
    const std::string error = client.Run({"SET", "k", "new"}).text;
    const bool refused = error.starts_with("CLUSTERDOWN");
    EXPECT_TRUE(refused || error.starts_with("UNKNOWNOUTCOME")) << error;
    if (nodes > 1) {
      EXPECT_TRUE(reader.Run({"GET", "k"}).cluster_down());
    }
    fs::remove(Knob(node));
    if (nodes > 1) {
      ASSERT_TRUE(cluster.WaitWritable(node.id() - 1));
    } else {
      ASSERT_TRUE(WaitFor([&] { return client.Run({"SET", "later", "1"}).ok(); }));
    }
    EXPECT_EQ(reader.Run({"GET", "k"}).text, refused ? "old" : "new");
  }
}

TEST(LargeWriteTest, AWriteThroughAFollowerIsLoggedOnceAndCostsNoElection) {
  constexpr int64_t kBytes = kSanitized ? 16 << 20 : 150 << 20;
  Cluster cluster(3, {"--request-timeout", "60000", "--election-timeout", "1000"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Client client(cluster.node(cluster.Other(cluster.WaitLeader())).redis_port());
  const int64_t term = RaftInfo(&client, "raft_term");
  ASSERT_TRUE(client.Run({"SET", "big", std::string(kBytes, 'v')}).ok());
  ASSERT_TRUE(client.Run({"SET", "after", "v"}).ok());
  EXPECT_LT(RaftInfo(&client, "raft_log_bytes_written"), 2 * kBytes);
  EXPECT_EQ(RaftInfo(&client, "raft_term"), term);
}

TEST(LongWriteTest, ReadsOfOtherKeysOvertakeItOnEveryNode) {
  Cluster cluster(3, {"--request-timeout", "60000"});
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  Node& node = cluster.node(cluster.WaitLeader());
  Client writer(node.redis_port());
  std::vector<std::string> push(kSanitized ? 10'000 : 200'000, "list");
  push[0] = "RPUSH";
  ASSERT_FALSE(writer.Run(push).failed());
  for (int i = 0; i < 3; ++i) {
    ASSERT_GT(Client(cluster.node(i).redis_port()).Run({"LLEN", "list"}).integer, 0);
  }
  ASSERT_TRUE(writer.Run({"SET", "other", "v"}).ok());
  writer.Run({"MULTI"});
  for (int i = 0; i < 1500; ++i) writer.Run({"LREM", "list", "0", "miss"});
  writer.Run({"SET", "busy", "new"});
  writer.Append({"EXEC"});
  ASSERT_TRUE(writer.Flush());
  ASSERT_TRUE(WaitFor([&] {
    const int64_t commit = node.Metric("raft_commit_index");
    return commit > node.Metric("raft_applied_index");
  }));

  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(Client(cluster.node(i).redis_port()).Run({"GET", "other"}).text, "v");
  pollfd reply{writer.fd(), POLLIN, 0};
  EXPECT_EQ(poll(&reply, 1, 0), 0) << "the reads waited for the write";
  // Three nodes compare 300 million elements each, which can outlast a client's usual wait.
  ASSERT_EQ(poll(&reply, 1, static_cast<int>(10 * kLiveness.count())), 1);
  // Until its verdict is committed, reads of the transaction's own keys may precede it too.
  ASSERT_FALSE(writer.Receive().failed());
  EXPECT_EQ(Client(node.redis_port()).Run({"GET", "busy"}).text, "new");
}

TEST(LateFounderTest, WritesThatTimeOutBeforeTheFirstLeaderAreAppliedInOrder) {
  Cluster cluster(3);
  Node& first = cluster.node(0);
  first.extra_flags = {"--request-timeout", "1000", "--script-steps", "200000"};
  cluster.Start(0);
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(first.http_port()); }));
  const HttpReply put = Http(first.http_port(), "PUT", "/k", "a");
  EXPECT_EQ(put.status, 503);
  EXPECT_NE(put.body.find("UNKNOWNOUTCOME"), std::string::npos) << put.body;
  Client client(first.redis_port());
  EXPECT_TRUE(client.Run({"APPEND", "k", "b"}).text.starts_with("UNKNOWNOUTCOME"));
  const std::string beyond_limit(4 << 20, 'c');
  EXPECT_TRUE(client.Run({"APPEND", "k", beyond_limit}).text.starts_with("CLUSTERDOWN"));
  cluster.Start(1);
  cluster.Start(2);
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(
        WaitFor([&] { return Http(cluster.node(i).http_port(), "GET", "/k").body == "ab"; }));
  }
  EXPECT_EQ(Client(cluster.node(1).redis_port())
                .Run({"CONFIG", "GET", "script-steps"})
                .elements.at(1)
                .text,
            client.Run({"CONFIG", "GET", "script-steps"}).elements.at(1).text);
}

TEST(LateFounderTest, HeldWritesDoNotBypassAPasswordThatTheOthersHaveSet) {
  Cluster cluster(3);
  Node& late = cluster.node(2);
  // It was admitted before the founding, so it needs no password later.
  cluster.Start(0);
  cluster.Start(2);
  ASSERT_TRUE(
      WaitFor([&] { return ReadFile(late.data_dir() + "/PEER_SECRETS").ends_with("\nr\n"); }));
  cluster.KillAll();
  for (const int i : {0, 1}) {
    cluster.node(i).extra_flags = {"--require-all-founders", "no"};
    cluster.Start(i);
  }
  ASSERT_TRUE(cluster.WaitReady());
  Client admin(cluster.node(0).redis_port());
  ASSERT_TRUE(admin.Run({"ACL", "SETUSER", "default", ">secret"}).ok());
  // Unlike `admin`, it has not written, so it survives a pause of any length.
  Client reader(cluster.node(0).redis_port());
  ASSERT_TRUE(reader.Run({"AUTH", "secret"}).ok());
  for (const int i : {0, 1}) cluster.node(i).Pause();
  late.extra_flags = {"--request-timeout", "500"};
  cluster.Start(2);
  ASSERT_TRUE(WaitFor([&] { return PortAnswers(late.redis_port()); }));
  EXPECT_TRUE(Client(late.redis_port()).Run({"SET", "k", "v"}).error());
  for (const int i : {0, 1}) cluster.node(i).Resume();
  EXPECT_TRUE(WaitFor([&] { return late.LogText().find("dropping 1 held") != std::string::npos; }));
  EXPECT_TRUE(reader.Run({"GET", "k"}).null());
}

}  // namespace
}  // namespace metastore::cluster_test
