// What the dispatcher does with writes that their client may repeat.
#include <gmock/gmock.h>

#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

using testing::MatchesRegex;
using testing::StartsWith;

class LateWritesTest : public LoopTest {};

TEST_F(LateWritesTest, NotAppliedIsNeverFollowedByAWriteThatRuns) {
  Client pipelining = NewClient();
  Client other = NewClient();
  replica_.at_once = false;
  ASSERT_TRUE(other.Send("INCR n"));
  EXPECT_EQ(pipelining.Run("INCR n"), "");
  EXPECT_EQ(pipelining.Run("INCR n"), "");
  clock_.Advance(100);
  EndOfTurn();
  ASSERT_EQ(replica_.submitted(), 2U);
  replica_.Refuse(0, replica::BatchOutcome::kNotApplied);
  replica_.Apply();
  EXPECT_THAT(pipelining.Received(), MatchesRegex("-UNKNOWNOUTCOME .*\r\n:1\r\n"));
  EXPECT_THAT(other.Received(), StartsWith("-CLUSTERDOWN "));
}

TEST_F(LateWritesTest, AHeldWriteFailsAsNotAppliedWhenItTimesOut) {
  Client client = NewClient();
  Dispatcher& dispatcher = loops_[0]->dispatcher();
  replica_.intake().open_until_ns = 0;
  EndOfTurn();
  EXPECT_FALSE(client.Send("INCR n"));
  EXPECT_FALSE(dispatcher.MayServe(client.session()));
  replica_.intake().timed_out_ns = clock_.BootNs();
  EXPECT_TRUE(dispatcher.MayServe(client.session()));
  EXPECT_THAT(client.Run("INCR n"), StartsWith("-CLUSTERDOWN no quorum"));
  EXPECT_EQ(replica_.total_submitted(), 0U);
}

TEST_F(LateWritesTest, ALongWaitBehindAReadRefusesAWriteOnlyOnANodeThatCatchesUp) {
  Dispatcher& dispatcher = loops_[0]->dispatcher();
  for (const bool catches_up : {false, true}) {
    Client client = NewClient();
    ASSERT_TRUE(client.Send("GET missing"));
    EXPECT_FALSE(client.Send("INCR n"));
    EXPECT_FALSE(dispatcher.MayServe(client.session()));
    EndOfTurn();
    clock_.Advance(2 * kLongWaitNs / 1'000'000);
    if (catches_up) replica_.intake().catching_up_ns = clock_.BootNs();
    EndOfTurn();
    EXPECT_EQ(client.Received(), "$-1\r\n");
    EXPECT_TRUE(dispatcher.MayServe(client.session()));
    EXPECT_THAT(client.Run("INCR n"), StartsWith(catches_up ? "-CLUSTERDOWN this node is" : ":1"));
  }
}

TEST_F(LateWritesTest, WithoutAQuorumARequestWaitsAtMostTwoSeconds) {
  EXPECT_EQ(config_.CutOffTimeoutMs(), 2000);
  EXPECT_EQ((*Config::FromText("request-timeout 60000", "file"))->CutOffTimeoutMs(), 2000);
  EXPECT_EQ((*Config::FromText("request-timeout 500", "file"))->CutOffTimeoutMs(), 500);
}

}  // namespace
}  // namespace metastore::server
