// Links between nodes that are slow, or break.
#include <gtest/gtest.h>

#include <cstdio>
#include <thread>

#include "base/random.h"
#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"
#include "tests/cluster/proxy.h"

namespace metastore::cluster_test {
namespace {

// An append that stood in the way of heartbeats would end each leader that sends it, the next one's
// as well, and no write of this size would ever be answered.
TEST(LinkTest, AValueThatIsLongerOnItsWayThanTheElectionTimeoutIsWritten) {
  constexpr int64_t kElectionTimeoutMs = 500;
  constexpr int64_t kBytesPerS = 400'000;
  constexpr size_t kValueBytes = 10 * kBytesPerS * kElectionTimeoutMs / 1000;
  Cluster cluster(3, {"--election-timeout", std::to_string(kElectionTimeoutMs), "--request-timeout",
                      std::to_string(kLiveness.count())});
  Proxy proxy(&cluster);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  proxy.Narrow(1, 2, kBytesPerS);
  proxy.Narrow(1, 3, kBytesPerS);
  proxy.Narrow(2, 3, kBytesPerS);
  Client client(cluster.node(leader).redis_port());
  const Reply reply = client.Run({"SET", "large", std::string(kValueBytes, 'v')});
  EXPECT_TRUE(reply.ok()) << reply.ToString();
}

// The followers would wait ten minutes for a leader that is only silent.
TEST(LinkTest, AKilledLeaderIsReplacedBeforeTheElectionTimeout) {
  Cluster cluster(3);
  for (int i = 0; i < 3; ++i) {
    cluster.node(i).extra_flags = {"--election-timeout", i == 0 ? "1500" : "600000"};
  }
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  ASSERT_EQ(cluster.WaitLeader(), 0);
  for (int i = 1; i < 3; ++i) {
    ASSERT_EQ(Client(cluster.node(i).redis_port()).Run({"INCR", "n"}).integer, i);
  }
  cluster.node(0).Kill();
  Client client(cluster.node(1).redis_port());
  EXPECT_TRUE(WaitFor([&] { return client.Run({"GET", "n"}).text == "2"; }));
}

TEST(LinkTest, ClosingTheConnectionsOfALiveLeaderCausesNoElection) {
  constexpr Millis kPromise(900);  // with this timeout
  Cluster cluster(3, {"--election-timeout", "2500"});
  Proxy proxy(&cluster);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  const int64_t term = cluster.node(leader).Metric("raft_term");
  ASSERT_GT(term, 0);
  Client client(cluster.node(cluster.Other(leader)).redis_port());
  for (int round = 1; round <= 2; ++round) {
    for (int id = 1; id <= 3; ++id) {
      if (id != leader + 1) proxy.Reset(leader + 1, id);
    }
    std::this_thread::sleep_for(kPromise * 5 / 4);
    ASSERT_EQ(client.Run({"INCR", "n"}).integer, round);
  }
  for (int i = 0; i < 3; ++i) EXPECT_EQ(cluster.node(i).Metric("raft_term"), term);
}

TEST(LinkTest, LinksThatDeliverDamagedFramesOrNothingAreReplaced) {
  Cluster cluster(3, {"--request-timeout", "300"});
  Proxy proxy(&cluster);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const auto all_write = [&cluster] {
    int written = 0;
    for (int i = 0; i < 3; ++i)
      written += Client(cluster.node(i).redis_port()).Run({"SET", "k", "v"}).ok();
    return written == 3;
  };
  for (int id = 1; id <= 3; ++id) proxy.Damage(id, id % 3 + 1, 4);
  ASSERT_TRUE(WaitFor([&] { return all_write(), proxy.flips() >= 60; }));
  proxy.Heal();
  ASSERT_TRUE(WaitFor(all_write));
  const int64_t connections = proxy.connections();
  proxy.Swallow();
  // Whether a write fails meanwhile depends on how slow the disks have been.
  EXPECT_TRUE(WaitFor([&] { return all_write() && proxy.connections() > connections; }));
}

// The link breaks again and again; what has arrived stays.
TEST(SnapshotLinkTest, ATransferThatIsCutGoesOnWhereItWas) {
  Cluster cluster(3, {"--log-retain", "0", "--log-flush", "1mb", "--snapshot-rate", "4mb"});
  Proxy proxy(&cluster);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  const int leader = cluster.WaitLeader();
  ASSERT_GE(leader, 0);
  const int behind = cluster.Other(leader);
  cluster.node(behind).Kill();
  Random random(7);
  constexpr int kKeys = 400;
  constexpr size_t kValueBytes = 40'000;
  {
    Client client(cluster.node(leader).redis_port());
    for (int i = 0; i < kKeys; ++i) {
      std::string value;
      while (value.size() < kValueBytes) value.push_back(static_cast<char>(random.Uniform(256)));
      ASSERT_TRUE(client.Run({"SET", "k" + std::to_string(i), value}).ok());
    }
  }
  ASSERT_TRUE(WaitFor([&] { return cluster.node(leader).Metric("raft_log_first_index") > 20; }));
  const int from = leader + 1, to = behind + 1;
  const int64_t before = proxy.Bytes(from, to);
  cluster.Start(behind);
  const int64_t state = int64_t{kKeys} * static_cast<int64_t>(kValueBytes);
  // The bytes on the link would also count what the cuts have wasted.
  const auto acknowledged = [&]() -> int64_t {
    const std::string text = Http(cluster.node(leader).http_port(), "GET", "/-/metrics").body;
    const size_t line = text.find("\nmetastore_raft_snapshot_transferred_bytes");
    return line == std::string::npos ? 0 : std::stoll(text.substr(text.find(' ', line)));
  };
  int cuts = 0;
  for (int64_t next = state / 6; next < state; next += state / 6) {
    // By bytes, not by time: each cut falls into another place of the transfer.
    ASSERT_TRUE(WaitFor([&] {
      return acknowledged() >= next ||
             cluster.node(behind).Metric("raft_snapshots_installed_total") > 0;
    }));
    proxy.Reset(from, to);
    ++cuts;
  }
  const int64_t sent_before_last_cut = proxy.Bytes(from, to) - before;
  ASSERT_TRUE(
      WaitFor([&] { return cluster.node(behind).Metric("raft_snapshots_installed_total") > 0; }));
  const int64_t sent = proxy.Bytes(from, to) - before;
  std::printf("%d cuts, %.1f MB of state, %.1f MB sent\n", cuts, static_cast<double>(state) / 1e6,
              static_cast<double>(sent) / 1e6);
  EXPECT_GE(cuts, 4);
  // How much a cut wastes depends on timing, but starting over would send everything again.
  EXPECT_LT(sent - sent_before_last_cut, state);
  ASSERT_TRUE(cluster.WaitReady());
  Client client(cluster.node(behind).redis_port());
  for (int i = 0; i < kKeys; ++i) {
    EXPECT_EQ(client.Run({"STRLEN", "k" + std::to_string(i)}).integer,
              static_cast<int64_t>(kValueBytes));
  }
}

}  // namespace
}  // namespace metastore::cluster_test
