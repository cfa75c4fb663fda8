// The division of memory among caches that fill whatever they are given.
#include "engine/cache_shares.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace metastore::engine {
namespace {

constexpr uint64_t kMb = 1 << 20;
constexpr uint64_t kRoom = 800 * kMb;
enum Cache : uint8_t { kBlocks, kRecords, kPages };

class CacheSharesTest : public ::testing::Test {
 protected:
  CacheSharesTest() { uses_[kBlocks].keeps_what_it_takes = false; }

  // Each cache grows by a few MB in a round, up to what it is offered. A full one stays a little
  // below its limit, as real ones do.
  void Run(int rounds, const CacheShares::Limits& offered, uint64_t room = kRoom) {
    for (int round = 0; round < rounds; ++round) {
      const CacheShares::Limits limits = shares_.Divide(room, uses_);
      for (size_t i = 0; i < limits.size(); ++i) {
        const uint64_t full = limits[i] - limits[i] / 50;
        uint64_t& bytes = uses_[i].bytes;
        bytes = std::min(full, std::max(bytes, std::min(offered[i], bytes + 4 * kMb)));
      }
      ASSERT_LE(Held(), std::max(room, 3 * kMb) + 12 * kMb);
    }
  }
  uint64_t Held() const { return uses_[0].bytes + uses_[1].bytes + uses_[2].bytes; }

  CacheShares shares_{kMb};
  std::array<CacheUse, CacheShares::kCaches> uses_;
};

TEST_F(CacheSharesTest, AnyOneCacheCanTakeAllTheMemory) {
  for (const Cache cache : {kBlocks, kRecords, kPages}) {
    for (CacheUse& use : uses_) use.bytes = 0;
    CacheShares::Limits offered{};
    offered[cache] = UINT64_MAX;
    Run(300, offered);
    EXPECT_GT(uses_[cache].bytes, kRoom * 95 / 100) << int{cache};
  }
}

TEST_F(CacheSharesTest, BlocksThatEarnNothingGiveWayToRecords) {
  Run(300, {UINT64_MAX, 0, 0});
  Run(600, {UINT64_MAX, UINT64_MAX, 0});
  EXPECT_GT(uses_[kRecords].bytes, kRoom * 9 / 10);
}

TEST_F(CacheSharesTest, AnEndlessScanTakesLittleFromAFullCache) {
  Run(300, {0, UINT64_MAX, 0});
  Run(10'000, {UINT64_MAX, UINT64_MAX, UINT64_MAX});
  EXPECT_GT(uses_[kRecords].bytes, kRoom * 85 / 100);
}

TEST_F(CacheSharesTest, MemoryMovesToWhereItSavesMissesAndBack) {
  Run(300, {0, UINT64_MAX, 0});
  for (const auto& [busy, idle] : {std::pair(kPages, kRecords), std::pair(kRecords, kPages)}) {
    uses_[busy].earned_bytes = 8 * kMb;
    uses_[idle].earned_bytes = 0;
    Run(600, {UINT64_MAX, UINT64_MAX, UINT64_MAX});
    EXPECT_GT(uses_[busy].bytes, kRoom * 8 / 10);
  }
  uses_[kPages].earned_bytes = 8 * kMb / 3;
  Run(2000, {0, UINT64_MAX, UINT64_MAX});
  EXPECT_NEAR(static_cast<double>(uses_[kRecords].bytes) / uses_[kPages].bytes, 3, 0.5);
}

TEST_F(CacheSharesTest, AFixedCacheShrinksLastAndFiltersComeFirst) {
  uses_[kRecords].is_fixed = true;
  uses_[kPages].earned_bytes = 8 * kMb;
  uses_[kBlocks].needed_bytes = 50 * kMb;
  const CacheShares::Limits offered = {UINT64_MAX, 300 * kMb, UINT64_MAX};
  Run(300, offered);
  Run(10, offered, 400 * kMb);
  EXPECT_EQ(uses_[kRecords].bytes, 300 * kMb);
  Run(1, offered, 200 * kMb);
  EXPECT_LT(uses_[kRecords].bytes, 150 * kMb);
  EXPECT_GE(uses_[kBlocks].bytes, 49 * kMb);
  Run(1, offered, 0);
  EXPECT_LE(Held(), 3 * kMb);
}

}  // namespace
}  // namespace metastore::engine
