// The states of a wait that uses the replicated queues, against the real state machine.
#include <memory>
#include <string>
#include <string_view>
#include <vector>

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
  // Leaves a wait for the command resting. Its timeout must be 1 s.
  void TimeOutTwice(Client& client, std::string_view line) {
    for (int poll = 0; poll < 2; ++poll) {
      EXPECT_EQ(Run(client, line), "");
      Pass(1000);
      EXPECT_EQ(client.Received(), "*-1\r\n");
    }
  }
  void Pass(int64_t ms) {
    clock_.Advance(ms);
    Settle();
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

TEST_F(WaitsTest, RepeatedPollsNeedNoLogAndTheLastOrderOfKeysCounts) {
  Client client = NewClient();
  Client other = NewClient();
  TimeOutTwice(client, "BLPOP j k 1");
  const uint64_t batches = replica_.total_submitted();
  TimeOutTwice(client, "BLPOP j k 1");
  EXPECT_EQ(Run(client, "BLPOP k j 5"), "");
  EXPECT_EQ(replica_.total_submitted(), batches);
  EXPECT_EQ(server_.blocked_clients, 1);
  for (const char* line : {"MULTI", "RPUSH j b", "RPUSH k a", "EXEC"}) Run(other, line);
  EXPECT_EQ(client.Received(), kPopped);
}

TEST_F(WaitsTest, ARenewedWaitIsServedBeforeTheNextCommandAndAfterEarlierWaits) {
  Client client = NewClient();
  Client earlier = NewClient();
  Client other = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  EXPECT_EQ(Run(earlier, "BLPOP k 0"), "");
  Pass(1000);
  EXPECT_EQ(client.Received(), "*-1\r\n");
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  ASSERT_TRUE(other.Send("RPUSH k z a"));
  EXPECT_EQ(Run(other, "LPOP k"), ":2\r\n$-1\r\n");
  EXPECT_EQ(client.Received(), kPopped);
}

TEST_F(WaitsTest, ManyWorkersThatPollAtDifferentTimesTimeOutTogether) {
  std::vector<std::unique_ptr<Client>> clients;
  const auto add_client = [&]() -> Client& {
    return *clients.emplace_back(new Client(NewClient()));
  };
  TimeOutTwice(add_client(), "BLPOP k 1");
  for (int i = 0; i < 20; ++i) EXPECT_EQ(Run(add_client(), "BLPOP other 0"), "");
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(Run(add_client(), "BLPOP k 1"), "");
    Pass(5);
  }
  int moments = 0;
  for (int ms = 0; ms < 1100; ms += 5) {
    const auto before = server_.blocked_clients.load();
    Pass(5);
    if (server_.blocked_clients != before) ++moments;
  }
  EXPECT_EQ(server_.blocked_clients, 20);
  EXPECT_LE(moments, 2);
}

TEST_F(WaitsTest, ARestingWaitTakesNoElement) {
  Client client = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  EXPECT_EQ(Run(client, "RPUSH k a"), ":1\r\n");
  EXPECT_EQ(Run(client, "BLPOP k 1"), kPopped);
  TimeOutTwice(client, "BLPOP k 1");
  replica_.ApplyElsewhere({"RPUSH", "k", "a"});
  Settle();
  EXPECT_EQ(Run(client, "LLEN k"), ":1\r\n");
  EXPECT_TRUE(server_.queued_wait_ids.empty());
}

TEST_F(WaitsTest, ARestingWaitThatNoPollRenewsIsCancelled) {
  Client client = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  EXPECT_FALSE(server_.queued_wait_ids.empty());
  Pass(kMaxRestNs / 1'000'000);
  EXPECT_TRUE(server_.queued_wait_ids.empty());
}

TEST_F(WaitsTest, AWriteInFlightStillServesARepeatedPollThatTimesOut) {
  Client client = NewClient();
  Client other = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  ASSERT_TRUE(other.Send("RPUSH k a"));
  EndOfTurn();
  Pass(1000);
  EXPECT_EQ(client.Received(), kPopped);
  EXPECT_TRUE(server_.queued_wait_ids.empty());
}

TEST_F(WaitsTest, ARenewalOnAFollowerWaitsForWhatWasCommitted) {
  Client client = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  replica_.may_read_now = false;
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  Pass(1000);
  EXPECT_TRUE(IsIn<waiting::Untried>(client));
  replica_.ApplyElsewhere({"SET", "k", "v"});
  ASSERT_EQ(replica_.asked(), 1u);
  replica_.Permit(true);
  Settle();
  EXPECT_TRUE(client.Received().starts_with("-WRONGTYPE"));
}

TEST_F(WaitsTest, AClientThatLeavesBeforeItsRenewalTakesNoElementAfterItsTimeout) {
  Client client = NewClient();
  Client other = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  replica_.may_read_now = false;
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  ASSERT_TRUE(IsIn<waiting::Untried>(client));
  client.session()->waiter->end = Waiter::End::kInputEnded;  // as its connection does
  Pass(1000);
  replica_.ApplyElsewhere({"RPUSH", "k", "a"});
  replica_.Permit(true);
  replica_.may_read_now = true;
  Settle();
  EXPECT_EQ(client.Received(), "");
  EXPECT_EQ(Run(other, "LLEN k"), ":1\r\n");
}

TEST_F(WaitsTest, ARenewalWithoutAQuorumIsAnError) {
  Client client = NewClient();
  TimeOutTwice(client, "BLPOP k 1");
  replica_.may_read_now = false;
  EXPECT_EQ(Run(client, "BLPOP k 1"), "");
  replica_.Permit(false);
  EXPECT_TRUE(client.Received().starts_with("-CLUSTERDOWN"));
  EXPECT_EQ(server_.blocked_clients, 0);
}

TEST_F(WaitsTest, APollWhoseShapeNeverReachedTheLogIsSentAgain) {
  const std::string line = "BLPOP k " + std::string(kMinStoredShapeBytes, 'x') + " 0";
  Client first = NewClient();
  Client second = NewClient();
  Client third = NewClient();
  EXPECT_EQ(Run(first, line), "");
  ASSERT_TRUE(second.Send(line));
  EndOfTurn();
  replica_.Refuse(0, replica::BatchOutcome::kNotApplied);
  EXPECT_TRUE(second.Received().starts_with("-CLUSTERDOWN"));
  EXPECT_EQ(Run(third, line), "");
  EXPECT_EQ(Run(second, "RPUSH k z a"), ":2\r\n");
  EXPECT_EQ(third.Received(), kPopped);
}

TEST_F(WaitsTest, WorkersThatNeedTheLogShareItsEntries) {
  constexpr size_t kWorkers = 100;
  std::vector<Client> workers;
  for (size_t i = 0; i < kWorkers; ++i) workers.push_back(NewClient());
  Run(workers[0], "XGROUP CREATE s g $ MKSTREAM");
  uint64_t batches = 0;
  size_t polls = 0;
  // The workers begin 10 ms apart.
  for (size_t step = 0; step < 600; ++step) {
    if (step == 300) {
      batches = replica_.total_submitted();
      polls = 0;
    }
    for (size_t i = 0; i < kWorkers; ++i) {
      if (i != step && workers[i].Received().empty()) continue;
      workers[i].Send("XREADGROUP GROUP g c" + std::to_string(i) + " BLOCK 1000 STREAMS s >");
      ++polls;
    }
    Settle();
    Pass(10);
  }
  EXPECT_GT(polls, 250u);
  EXPECT_LT(replica_.total_submitted() - batches, polls / 4);
}

TEST_F(WaitsTest, ClaimersCostNothingUntilAnEntryIsClaimableAndThenOneTriesIt) {
  Client other = NewClient();
  for (const char* line :
       {"XGROUP CREATE s g $ MKSTREAM", "XADD s 1-1 f v", "XREADGROUP GROUP g gone STREAMS s >"}) {
    Run(other, line);
  }
  std::vector<Client> readers;
  for (int i = 0; i < 50; ++i) {
    readers.push_back(NewClient());
    Run(readers.back(),
        "XREADGROUP GROUP g c" + std::to_string(i) + " CLAIM 3000 BLOCK 0 STREAMS s >");
  }
  const size_t views = replica_.views();
  const uint64_t batches = replica_.total_submitted();
  for (int ms = 0; ms < 2990; ms += 10) Pass(10);
  EXPECT_LE(replica_.views() - views, 4u);
  EXPECT_EQ(replica_.total_submitted(), batches);

  replica_.ApplyElsewhere({"XCLAIM", "s", "g", "gone", "0", "1-1", "IDLE", "3000"});
  for (int ms = 0; ms < 100; ms += 10) Pass(10);
  EXPECT_NE(readers[0].Received(), "");
  EXPECT_LE(replica_.total_submitted() - batches, 2u);
  EXPECT_EQ(server_.blocked_clients, 49);
}

}  // namespace
}  // namespace metastore::server
