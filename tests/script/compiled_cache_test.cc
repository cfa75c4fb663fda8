// The limit that the caches of all threads share.
#include "script/compiled_cache.h"

#include <gtest/gtest.h>

#include <array>

namespace metastore::script {
namespace {

class CompiledCacheTest : public testing::Test {
 protected:
  CompiledCacheTest() { CompiledCache::SetCapacity(1000); }
  ~CompiledCacheTest() override { CompiledCache::SetCapacity(kMaxCompiledBytes); }

  static void Fill(CompiledCache& cache, int count) {
    for (int i = 0; i < count; ++i) cache.Keep(std::to_string(i), std::make_shared<int>(i), 100);
  }
  static int Count(CompiledCache& cache, int count) {
    int found = 0;
    for (int i = 0; i < count; ++i) found += cache.Find(std::to_string(i)) != nullptr ? 1 : 0;
    return found;
  }

  std::array<CompiledCache, 16> caches_;
};

TEST_F(CompiledCacheTest, OneThreadCanUseAllSpaceAndAllTogetherUseNoMore) {
  Fill(caches_[0], 10);
  EXPECT_EQ(Count(caches_[0], 10), 10);
  for (CompiledCache& cache : caches_) Fill(cache, 10);
  EXPECT_EQ(CompiledCache::TotalBytes(), 1000U);
}

TEST_F(CompiledCacheTest, ABusyThreadTakesTheOldestEntriesOfAnIdleOne) {
  Fill(caches_[0], 10);
  const std::shared_ptr<void> running = caches_[0].Find("1");
  Count(caches_[0], 10);
  caches_[0].Find("0");
  Fill(caches_[1], 5);
  EXPECT_EQ(Count(caches_[1], 5), 5);
  EXPECT_EQ(Count(caches_[0], 6), 1);
  EXPECT_EQ(*static_cast<int*>(running.get()), 1);
}

TEST_F(CompiledCacheTest, OnlyOneOversizedEntryIsKept) {
  for (CompiledCache& cache : caches_) cache.Keep("large", std::make_shared<int>(), 5000);
  EXPECT_EQ(CompiledCache::TotalBytes(), 5000U);
  EXPECT_NE(caches_.back().Find("large"), nullptr);
  caches_.back().Clear();
  EXPECT_EQ(CompiledCache::TotalBytes(), 0U);
}

}  // namespace
}  // namespace metastore::script
