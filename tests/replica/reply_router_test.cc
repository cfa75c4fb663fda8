#include "replica/reply_router.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/fake_clock.h"

namespace metastore::replica {
namespace {

constexpr Lane kLane = 0;

class ReplyRouterTest : public testing::Test, private LaneSink {
 protected:
  ReplyRouterTest() { router_.SetLane(kLane, this); }

  void Deliver(BatchReply reply) override { outcomes_.push_back(reply.outcome); }
  void Deliver(ReadPermission permission) override { grants_.push_back(permission.granted); }

  test::FakeClock clock_;
  ReplyRouter router_{&clock_};
  std::vector<BatchOutcome> outcomes_;
  std::vector<bool> grants_;
};

TEST_F(ReplyRouterTest, OnlyAWriteThatIsOldEnoughTimesOutAndItsLateReplyIsDropped) {
  ASSERT_TRUE(router_.OpenWrite(kLane, 1));
  router_.TimeOut(clock_.BootNs() - 1);
  EXPECT_TRUE(outcomes_.empty());
  router_.TimeOut(clock_.BootNs());
  router_.Reply(kLane, 1, "+OK\r\n");
  EXPECT_EQ(outcomes_, std::vector{BatchOutcome::kUnknown});
  EXPECT_EQ(router_.unknown(), 1U);
}

TEST_F(ReplyRouterTest, AReadIsRefusedOnceAfterTheTimeoutUnlessItWasCancelled) {
  ASSERT_TRUE(router_.OpenRead(kLane, 1));
  ASSERT_TRUE(router_.OpenRead(kLane, 2));
  router_.CancelRead(kLane, 2);
  router_.TimeOut(clock_.BootNs());
  router_.Deliver(kLane, ReadPermission{1, true});
  EXPECT_EQ(grants_, std::vector{false});
}

TEST_F(ReplyRouterTest, NewWritesAreRefusedWhileTooManyAreOverdue) {
  for (uint64_t ticket = 0; ticket < kMaxOverdueRequests; ++ticket) {
    ASSERT_TRUE(router_.OpenWrite(kLane, ticket));
  }
  router_.TimeOut(clock_.BootNs());
  EXPECT_FALSE(router_.OpenWrite(kLane, kMaxOverdueRequests));
  EXPECT_EQ(outcomes_.back(), BatchOutcome::kNotApplied);
  EXPECT_EQ(router_.not_applied(), 1U);
}

TEST_F(ReplyRouterTest, AnAnswerToTheNodeItselfReachesItsCallbackAndNoLane) {
  bool granted = false;
  const ReplyAddress own = router_.OwnRead([&](const auto& answer) { granted = answer.granted; });
  router_.Deliver(own.lane, ReadPermission{own.ticket, true});
  router_.Reply(kNoLane, 0, "+OK\r\n");
  EXPECT_TRUE(granted);
  EXPECT_TRUE(grants_.empty());
  EXPECT_TRUE(outcomes_.empty());
}

}  // namespace
}  // namespace metastore::replica
