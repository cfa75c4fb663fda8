#include "replica/entry_stamper.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "machine/proposal.h"

namespace metastore::replica {
namespace {

constexpr int64_t kYearMs = int64_t{365} * 86'400'000;

// Node 1 of three.
class EntryStamperTest : public ::testing::Test {
 protected:
  using Errors = std::map<raft::NodeId, int64_t>;  // of the clocks of the nodes that are up

  int64_t TrueMs() const { return 50 * kYearMs + boot_ms_; }

  void Sample(const Errors& errors) {
    stamper_.OnTime(boot_ms_, TrueMs() + errors.at(1));
    for (const auto& [id, error_ms] : errors) {
      if (id != 1) stamper_.OnReport(id, TrueMs() + error_ms, 0);
    }
    stamper_.Update(members_);
  }
  void Commit(engine::LogTime time, uint8_t version = 9, uint64_t memory_bytes = 0) {
    std::string data;
    BeginEntry(time.now_ms, 0, &data, {}, version, time.expiry_offset_ms, memory_bytes);
    stamper_.OnCommitted({1, 1, raft::EntryType::kNormal, std::make_shared<std::string>(data)});
  }
  // Leads with ten entries a second. Returns how far the expiry clock is then from the true time.
  int64_t Lead(int seconds, const Errors& errors) {
    engine::LogTime time;
    for (int i = 0; i < 10 * seconds; ++i) {
      boot_ms_ += 100;
      Sample(errors);
      time = stamper_.Now();
      stamper_.OnProposed(time);
      Commit(time);
    }
    return time.now_ms - TrueMs();
  }
  static Errors All(int64_t error_ms) { return {{1, error_ms}, {2, error_ms}, {3, error_ms}}; }

  const raft::Membership members_{{1, 2, 3}, {}, {}, {}};
  int64_t boot_ms_ = 0;
  EntryStamper stamper_{1, /*command_memory_bytes=*/900};
};

TEST_F(EntryStamperTest, NothingIsStampedBeforeAMajorityHasReported) {
  Commit({TrueMs(), 0});
  Sample({{1, 0}});
  EXPECT_FALSE(stamper_.MayStamp(1));
  Sample({{1, 0}, {2, 0}});
  EXPECT_TRUE(stamper_.MayStamp(1));
  EXPECT_FALSE(stamper_.MayStamp(2));
}

TEST_F(EntryStamperTest, AMinorityClockHasNoEffectEvenWhileANodeIsDown) {
  Lead(1, All(0));
  for (const int64_t error_ms : {kYearMs, -kYearMs, int64_t{500}}) {
    EXPECT_EQ(Lead(20, {{1, error_ms}, {2, 0}, {3, 0}}), 0);
    EXPECT_EQ(Lead(20, {{1, error_ms}, {2, 0}}), 0);
    EXPECT_EQ(Lead(20, {{1, 0}, {2, error_ms}}), 0);
    EXPECT_EQ(stamper_.logged().expiry_offset_ms, 0);
  }
}

TEST_F(EntryStamperTest, TheLogRulesOutAClockThatIsBehindAtStart) {
  Commit({TrueMs(), 0});
  EXPECT_EQ(Lead(1, {{1, -kYearMs}, {2, 0}}), 0);
  EXPECT_EQ(stamper_.logged().expiry_offset_ms, 0);
}

TEST_F(EntryStamperTest, ANewNodeWhoseClockIsAheadTakesTheTimeOfTheLog) {
  Sample({{1, kYearMs}, {2, 0}});
  Commit({TrueMs(), 0});
  EXPECT_EQ(Lead(1, {{1, kYearMs}, {2, 0}}), 0);
}

TEST_F(EntryStamperTest, ABriefJumpOfAllClocksIsIgnored) {
  Lead(1, All(0));
  EXPECT_EQ(Lead(2, All(kYearMs)), 0);
  EXPECT_EQ(Lead(5, All(0)), 0);
}

TEST_F(EntryStamperTest, TheExpiryClockKeepsRunningAfterAllClocksWereAhead) {
  Lead(1, All(0));
  EXPECT_EQ(Lead(5, All(kYearMs)), kYearMs);
  EXPECT_EQ(Lead(60, All(0)), kYearMs);
  EXPECT_EQ(stamper_.logged().expiry_offset_ms, kYearMs);
  EXPECT_EQ(Lead(5, All(-60'000)), kYearMs);
  EXPECT_EQ(Lead(5, All(0)), kYearMs);
}

TEST_F(EntryStamperTest, CorrectingClocksThatWereBehindExpiresNothing) {
  Lead(1, All(0));
  EXPECT_EQ(Lead(5, All(-kYearMs)), 0);
  EXPECT_EQ(Lead(5, All(0)), 0);
  EXPECT_EQ(stamper_.logged().expiry_offset_ms, 0);
}

TEST_F(EntryStamperTest, TimeThatVersion3LeftFrozenRunsAgain) {
  Commit({TrueMs() + kYearMs, 0}, 3);
  Commit({TrueMs(), 0}, 3);
  EXPECT_EQ(Lead(5, All(0)), kYearMs);
  EXPECT_EQ(stamper_.logged().expiry_offset_ms, kYearMs);
}

TEST_F(EntryStamperTest, DowntimeCountsAlsoWithAnOffset) {
  Commit({TrueMs() - 60'000 + kYearMs, kYearMs});
  EXPECT_EQ(Lead(1, All(0)), kYearMs);
}

TEST_F(EntryStamperTest, TheBudgetIsTheSmallestMembersAlsoWhileThatIsDown) {
  Commit({TrueMs(), 0}, 9, 100);
  stamper_.OnReport(2, TrueMs(), 500);
  EXPECT_EQ(stamper_.CommandMemoryBytes(members_), 100U);
  stamper_.OnReport(3, TrueMs(), 700);
  EXPECT_EQ(stamper_.CommandMemoryBytes(members_), 500U);
}

TEST_F(EntryStamperTest, OnlyTheLastingOfferOfASilentMemberCounts) {
  stamper_.OnReport(2, TrueMs(), 900);
  stamper_.OnReport(3, TrueMs(), 200, /*lasting_bytes=*/700);
  EXPECT_EQ(stamper_.CommandMemoryBytes(members_), 200U);
  stamper_.OnSilence(3);
  EXPECT_EQ(stamper_.CommandMemoryBytes(members_), 700U);
}

TEST_F(EntryStamperTest, ASilentMemberOfAnOlderVersionKeepsItsOffer) {
  stamper_.OnReport(2, TrueMs(), 900);
  stamper_.OnReport(3, TrueMs(), 200);
  stamper_.OnSilence(3);
  EXPECT_EQ(stamper_.CommandMemoryBytes(members_), 200U);
}

TEST_F(EntryStamperTest, ATemporaryReductionIsNotAscribedToAMemberThatNeverReported) {
  Commit({TrueMs(), 0}, 9, 700);
  stamper_.OnReport(2, TrueMs(), 200, /*lasting_bytes=*/900);
  Commit({TrueMs(), 0}, 9, 200);
  stamper_.OnReport(2, TrueMs(), 900, /*lasting_bytes=*/900);
  EXPECT_EQ(stamper_.CommandMemoryBytes(members_), 700U);
}

}  // namespace
}  // namespace metastore::replica
