// The states of a wait that uses the replicated queues, against the real state machine.
#include <memory>
#include <string>
#include <string_view>

#include "server/session/waiter.h"
#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

constexpr std::string_view kPopped = "*2\r\n$1\r\nk\r\n$1\r\na\r\n";

class WaitsTest : public LoopTest {
 protected:
  WaitsTest() : LoopTest(/*loops=*/0) {
    replica_.at_once = false;
    replica_.has_presence = true;
    loops_.push_back(std::make_unique<Loop>(&server_, &replica_, 0));
  }
  void Settle() {
    for (int i = 0; i < 8; ++i) {
      EndOfTurn();
      replica_.ApplyAll();
    }
  }
  std::string Run(Client& client, std::string_view line) {
    EXPECT_TRUE(client.Send(line)) << line;
    Settle();
    return client.Received();
  }
  template <class State>
  static bool IsIn(Client& client) {
    return client.session()->waiter != nullptr && client.session()->waiter->Is<State>();
  }
};

TEST_F(WaitsTest, APopJoinsTheQueueAndIsServedByThePush) {
  Client client = NewClient();
  Client other = NewClient();
  ASSERT_TRUE(client.Send("BLPOP k 0"));
  EXPECT_TRUE(IsIn<waiting::Joining>(client));
  Settle();
  EXPECT_TRUE(IsIn<waiting::Queued>(client));
  EXPECT_EQ(Run(other, "RPUSH k a"), ":1\r\n");
  EXPECT_EQ(client.Received(), kPopped);
  EXPECT_EQ(server_.blocked_clients, 0);
}

TEST_F(WaitsTest, APushInTheBatchOfTheTryServesTheWait) {
  Client client = NewClient();
  Client other = NewClient();
  ASSERT_TRUE(client.Send("BLPOP k 0"));
  EXPECT_EQ(Run(other, "RPUSH k a"), ":1\r\n");
  EXPECT_EQ(client.Received(), kPopped);
}

TEST_F(WaitsTest, AWaitThatTimesOutTakesNoLaterElement) {
  Client client = NewClient();
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  clock_.Advance(1000);
  Settle();
  EXPECT_EQ(client.Received(), "*-1\r\n");
  EXPECT_EQ(Run(client, "RPUSH k a"), ":1\r\n");
  EXPECT_EQ(Run(client, "LLEN k"), ":1\r\n");
}

TEST_F(WaitsTest, AWriteInFlightStillServesAWaitThatIsLeaving) {
  Client client = NewClient();
  Client other = NewClient();
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  ASSERT_TRUE(other.Send("RPUSH k a"));
  EndOfTurn();
  clock_.Advance(1000);
  EndOfTurn();
  EXPECT_TRUE(IsIn<waiting::Leaving>(client));
  Settle();
  EXPECT_EQ(client.Received(), kPopped);
}

TEST_F(WaitsTest, AClientThatGoesWhileJoiningTakesNoLaterElement) {
  Client client = NewClient();
  Client other = NewClient();
  ASSERT_TRUE(client.Send("BLPOP k 0"));
  client.Close();
  EXPECT_EQ(Run(other, "RPUSH k a"), ":1\r\n");
  EXPECT_EQ(Run(other, "LLEN k"), ":1\r\n");
  EXPECT_EQ(server_.blocked_clients, 0);
}

TEST_F(WaitsTest, APopWatchesItsKeysWhenTheNodeHasNoWaitIdLeft) {
  while (server_.queued_wait_ids.Open() != 0) {
  }
  Client client = NewClient();
  ASSERT_TRUE(client.Send("BLPOP k 0"));
  EXPECT_TRUE(IsIn<waiting::Trying>(client));
  Settle();
  EXPECT_TRUE(IsIn<waiting::Watching>(client));
  replica_.ApplyElsewhere({"RPUSH", "k", "a"});
  Settle();
  EXPECT_EQ(client.Received(), kPopped);
}

}  // namespace
}  // namespace metastore::server
