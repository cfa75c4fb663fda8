#include "server/dispatch/local_reads.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/dispatch/dispatcher.h"
#include "tests/support/fake_clock.h"
#include "tests/support/fake_replica.h"
#include "tests/support/local_commands.h"
#include "tests/support/loop_settings.h"

namespace metastore::server {
namespace {

class LocalReadsTest : public testing::Test, public replica::LaneSink {
 protected:
  static constexpr int64_t kMsNs = 1'000'000;
  static constexpr std::string_view kNull = "$-1\r\n";

  LocalReadsTest() {
    replica_.SetLane(0, this);
    replica_.may_read_now = false;
  }

  void Deliver(replica::BatchReply reply) override { dispatcher_.Handle(std::move(reply)); }
  void Deliver(replica::ReadPermission permission) override { dispatcher_.Handle(permission); }
  void Deliver(std::shared_ptr<const engine::CommitEvents>) override {}

  void Get(Session* session, MaxStaleness accepted) {
    const std::string_view args[] = {"GET", "k"};
    session->max_staleness = accepted;
    ASSERT_TRUE(dispatcher_.Dispatch(session, args));
  }
  std::string EndTurn() {
    dispatcher_.EndOfTurn();
    return session_.replies.output().TakeAll();
  }
  void Answer(int64_t asked_ms_ago, bool granted) {
    replica_.freshness().OnAnswer(clock_.BootNs() - asked_ms_ago * kMsNs, granted);
  }

  test::FakeClock clock_;
  test::FakeReplica replica_{&test::TestCommands()};
  Config config_;
  Server server_{&replica_, test::UseSettings(&config_, test::LoopSettings()), &clock_,
                 &test::TestCommands()};
  Session session_{1, SessionKind::kResp, 0};
  Session other_{2, SessionKind::kResp, 0};
  Dispatcher dispatcher_{&server_, 0, server_.AddLoop()};
};

TEST_F(LocalReadsTest, AReadWithinItsBoundAsksNobody) {
  Answer(500, /*granted=*/true);
  Get(&session_, 500);
  EXPECT_EQ(EndTurn(), kNull);
  EXPECT_EQ(replica_.asked(), 0u);
}

TEST_F(LocalReadsTest, AReadBeyondItsBoundAsksTheCluster) {
  Answer(501, /*granted=*/true);
  Get(&session_, 500);
  EXPECT_EQ(EndTurn(), "");
  replica_.Permit(true);
  EXPECT_EQ(EndTurn(), kNull);
}

TEST_F(LocalReadsTest, AReadBeyondItsBoundIsRefusedAtOnceAfterATimeout) {
  Answer(501, /*granted=*/true);
  Answer(0, /*granted=*/false);
  Get(&session_, 500);
  Get(&session_, 501);
  EXPECT_EQ(EndTurn(), kTooStale.Reply() + std::string(kNull));
  EXPECT_EQ(replica_.asked(), 0u);
}

TEST_F(LocalReadsTest, ALocalReadOvertakesOnlyTheReadsOfOtherClients) {
  Get(&other_, kLinearizable);
  Get(&other_, kAnyStaleness);
  Get(&session_, kAnyStaleness);
  EXPECT_EQ(EndTurn(), kNull);
  Get(&other_, kAnyStaleness);
  EndTurn();
  EXPECT_EQ(other_.in_flight.reads_waiting, 3u);
  replica_.Permit(true);
  replica_.Permit(true);
  EXPECT_EQ(other_.replies.output().TakeAll(), "$-1\r\n$-1\r\n$-1\r\n");
}

TEST(FreshnessTest, StalenessCountsFromTheQuestionAndRoundsUp) {
  replica::Freshness freshness;
  ASSERT_TRUE(freshness.Ask(0));
  EXPECT_FALSE(freshness.Ask(10 * replica::Freshness::kIntervalNs));
  EXPECT_FALSE(freshness.StalenessMs(0).has_value());
  freshness.OnAnswer(0, /*granted=*/true);
  EXPECT_EQ(freshness.StalenessMs(2'000'000'001).value_or(0), 2001);
  EXPECT_FALSE(freshness.Ask(replica::Freshness::kIntervalNs - 1));
  EXPECT_TRUE(freshness.Ask(replica::Freshness::kIntervalNs));
}

}  // namespace
}  // namespace metastore::server
