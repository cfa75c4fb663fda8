#include "features/key_index/balance.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/memory_txn.h"
#include "types/core/name_index.h"
#include "types/string_value.h"

namespace metastore::key_index {
namespace {

constexpr int64_t kWalk = 1 << 16;
constexpr int64_t kDayMs = 86'400'000;

class BalanceTest : public testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 5000; ++i) types::PutString(txn_, 0, "k:" + std::to_string(i), "v");
  }
  bool Report(int64_t walks, bool has_room = true) {
    txn_.NextEntry(txn_.now_ms() + 1000);
    Settle(txn_, walks * kWalk, has_room);
    return types::NameIndex::Load(txn_).has_value();
  }
  // With the reports that follow while members may object.
  bool Scan(int64_t walks) { return Report(walks) || Report(0) || Report(0); }
  void WaitADay() { txn_.NextEntry(txn_.now_ms() + kDayMs); }

  test::MemoryTxn txn_;
};

TEST_F(BalanceTest, ItStartsAfterSixteenWalksAndSpendsNoMoreThanThose) {
  EXPECT_FALSE(Scan(15));
  EXPECT_TRUE(Scan(1));
  EXPECT_TRUE(Report(-5));
  EXPECT_FALSE(Report(-1));
}

TEST_F(BalanceTest, WritesBetweenTheQueriesCountAgainstAStart) {
  for (int round = 0; round < 100; ++round) EXPECT_FALSE(Scan(5) || Report(-5));
}

TEST_F(BalanceTest, OldQueriesCountLess) {
  for (int day = 0; day < 100; ++day, WaitADay()) EXPECT_FALSE(Scan(7));
}

TEST_F(BalanceTest, SavingsOfLongAgoDoNotKeepIt) {
  ASSERT_TRUE(Scan(16));
  EXPECT_TRUE(Report(1'000'000));
  EXPECT_FALSE(Report(-16));
}

TEST_F(BalanceTest, ANightlyJobRebuildsItOnlyIfThatPays) {
  const auto builds_of = [&](int walks_per_night) {
    int builds = 0;
    for (int night = 0; night < 30; ++night, WaitADay()) {
      bool exists = false;
      for (int walk = 0; walk < walks_per_night; ++walk) exists = Scan(1);
      builds += exists ? 1 : 0;
      EXPECT_FALSE(Report(-1'000'000));
    }
    return builds;
  };
  EXPECT_EQ(builds_of(20), 1);
  EXPECT_EQ(builds_of(200), 30);
}

TEST_F(BalanceTest, OneMemberWithoutRoomPreventsOrEndsIt) {
  EXPECT_FALSE(Report(16));
  EXPECT_GT(Balance::Load(txn_).value_or(Balance()).disk_bytes, 5000U * 2 * 6);
  EXPECT_FALSE(Report(0, /*has_room=*/false));
  EXPECT_FALSE(Scan(0));
  EXPECT_TRUE(Scan(16));
  EXPECT_FALSE(Report(1000, /*has_room=*/false));
}

TEST_F(BalanceTest, AnIndexOfAnOlderReleaseBeginsWithFullCredit) {
  types::BeginNameIndex(txn_);
  EXPECT_TRUE(Report(-15));
  EXPECT_FALSE(Report(-1));
}

}  // namespace
}  // namespace metastore::key_index
