#include "server/report/strain.h"

#include <gtest/gtest.h>

namespace metastore::server {
namespace {

class StrainHistoryTest : public ::testing::Test {
 protected:
  // `each` holds what one second adds to the counters, and the debt.
  StrainHistory::Recent After(size_t seconds, const StrainHistory::Sample& each) {
    for (size_t i = 0; i < seconds; ++i) {
      total_.cost.lookups += each.cost.lookups;
      total_.cost.excess_bytes += each.cost.excess_bytes;
      total_.write_stall_ns += each.write_stall_ns;
      total_.debt_bytes = each.debt_bytes;
      history_.Add(total_);
    }
    return history_.Summarize();
  }

  StrainHistory history_;
  StrainHistory::Sample total_;
};

TEST_F(StrainHistoryTest, LookupsAreForgottenAfterFiveMinutes) {
  EXPECT_EQ(After(10, {.cost = {10, 0, 900'000}}).excess_bytes_per_lookup, 90'000);
  const StrainHistory::Recent later = After(300, {.cost = {10, 0, 40'000}});
  EXPECT_EQ(later.excess_bytes_per_lookup, 4000);
  EXPECT_EQ(later.lookups, 3000);
  EXPECT_EQ(After(300, {}).excess_bytes_per_lookup, 0);
}

TEST_F(StrainHistoryTest, DebtCountsOnlyIfItLastsFiveMinutes) {
  EXPECT_EQ(After(290, {.debt_bytes = 900}).least_debt_bytes, 0);
  EXPECT_EQ(After(20, {.debt_bytes = 700}).least_debt_bytes, 700);
  EXPECT_EQ(After(1, {.debt_bytes = 5}).least_debt_bytes, 5);
}

TEST_F(StrainHistoryTest, AShortLoadIsASmallShareOfTheWindow) {
  EXPECT_EQ(After(30, {.write_stall_ns = 1'000'000'000}).stalled_percent, 10);
}

TEST_F(StrainHistoryTest, DelaysAreForgottenSoonAfterALoadEnds) {
  EXPECT_EQ(After(1000, {.write_stall_ns = 600'000'000}).stalled_percent, 60);
  EXPECT_EQ(After(4, {}).stalled_percent, 59);
  EXPECT_EQ(After(1, {}).stalled_percent, 0);
}

}  // namespace
}  // namespace metastore::server
