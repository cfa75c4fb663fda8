// Crossings that need more than one event, or a client that does not read.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/log.h"
#include "tests/crossing/cluster.h"

namespace metastore::crossing {
namespace {

class SequencesTest : public testing::Test {
 protected:
  SequencesTest() { CHECK_OK(log::SetLevel("critical")); }
};

// False if the connection is still open after a while.
bool ReadToTheEnd(Cluster& cluster, Client& client) {
  const auto has_ended = [&] {
    client.Receive();
    return !client.is_open();
  };
  return cluster.RunUntil(has_ended, 3 * kSecond);
}

// Whether a follower drops a client that has written, after syncs of 1.9 s with these pauses.
bool IsAwayAfter(int syncs, int64_t pause_ns) {
  Cluster cluster(/*front_leads=*/false);
  Client client(&cluster);
  client.Ask("INCR {a}n");
  for (int i = 0; i < syncs; ++i) {
    const int64_t end_ns = cluster.now_ns() + 1900 * kMs;
    cluster.machine(kFrontNode).disk_hangs_until_ns = end_ns;
    cluster.Write("INCR {a}syncs");
    cluster.RunUntil([&] { return cluster.now_ns() >= end_ns + pause_ns; });
  }
  return ReadToTheEnd(cluster, client);
}

// A pipeline can wait for each of them, and its last write would run late.
TEST_F(SequencesTest, OnlySlowSyncsInARowAreAnAbsence) {
  EXPECT_FALSE(IsAwayAfter(1, 0));
  EXPECT_FALSE(IsAwayAfter(3, 2 * kSecond));
  EXPECT_TRUE(IsAwayAfter(2, 20 * kMs));
}

TEST_F(SequencesTest, AKilledClientGetsTheUnsentRepliesOfItsWrites) {
  Cluster cluster(/*front_leads=*/true);
  Client admin(&cluster);
  Client client(&cluster);
  const int64_t id = std::stoll(client.Ask("CLIENT ID").substr(1));
  admin.Ask("SETRANGE {a}large 50000 x");
  // These replies are all made at once, and are more than the socket holds.
  std::vector<Line> pipeline(8, "GET {a}large");
  pipeline.front() = "INCR {a}n";
  client.Send(pipeline);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Read("GET {a}n") == 1; }));
  cluster.RunUntil([] { return false; }, 200 * kMs);
  ASSERT_EQ(admin.Ask("CLIENT KILL ID " + std::to_string(id)), ":1\r\n");
  EXPECT_TRUE(ReadToTheEnd(cluster, client));
  ASSERT_EQ(client.replies().size(), pipeline.size());
  EXPECT_EQ(client.replies().front(), ":1\r\n");
  EXPECT_TRUE(client.replies().back().starts_with("$50001"));
}

TEST_F(SequencesTest, ClientReplySilencesTheSubcommandsOfPubsub) {
  Cluster cluster(/*front_leads=*/true);
  Client client(&cluster);
  client.Send({"CLIENT REPLY SKIP", "PUBSUB NUMPAT", "CLIENT REPLY OFF", "PUBSUB CHANNELS",
               "CLIENT REPLY ON", "QUIT"});
  EXPECT_TRUE(ReadToTheEnd(cluster, client));
  EXPECT_EQ(client.replies(), (std::vector<std::string>{"+OK\r\n", "+OK\r\n"}));
}

}  // namespace
}  // namespace metastore::crossing
