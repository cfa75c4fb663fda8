#include "engine/pages/page_cache.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "base/random.h"

namespace metastore::engine {
namespace {

StoredPage PageOfLevel(uint8_t level) {
  std::string entry;
  Page::Entry{std::string(2000, 'k'), std::string(Page::kChildBytes, '\0')}.AppendTo(&entry);
  auto page = std::make_shared<Page>();
  EXPECT_TRUE(page->Apply({PageEdit::kCreate, level, 0, entry}));
  return {page};
}

TEST(PageCacheTest, LeavesThatAreUsedOnceDoNotDisplaceBranches) {
  constexpr uint64_t kBranches = 700, kSearches = 20'000;
  PageCache cache(5 << 20);
  Random random(1);
  uint64_t branch_misses = 0;
  for (uint64_t search = 0; search < 2 * kSearches; ++search) {
    const PageId branch{1, random.Uniform(kBranches)};
    if (cache.Get(branch, 0) == nullptr) {
      if (search >= kSearches) ++branch_misses;
      cache.Fill(branch, PageOfLevel(1), 0);
    }
    cache.Fill({1, kBranches + search}, PageOfLevel(0), 0);
  }
  EXPECT_LT(branch_misses, kSearches / 50);
}

TEST(PageCacheTest, HotLeavesOutliveAScanABulkLoadAndShrinking) {
  constexpr uint64_t kHot = 400, kCold = 20'000;
  PageCache cache(8 << 20);
  for (uint64_t i = 0; i < kHot; ++i) {
    cache.Fill({1, i}, PageOfLevel(0), 0);
    for (int use = 0; use < 3; ++use) cache.Get({1, i}, 0);
  }
  for (uint64_t i = 0; i < kCold; ++i) cache.Fill({2, i}, PageOfLevel(0), 0);
  for (uint64_t i = 0; i < kCold; ++i) {
    cache.Publish({3, i}, PageOfLevel(0), 1 + i);
    cache.Get({3, i}, PageCache::kLatest);
  }
  cache.Resize(3 << 20);
  uint64_t kept = 0;
  for (uint64_t i = 0; i < kHot; ++i) kept += cache.Peek({1, i}, 0) != nullptr ? 1 : 0;
  EXPECT_GT(kept, kHot * 95 / 100);
  EXPECT_LT(cache.GetStats().repeated_misses, kCold / 1000);
}

}  // namespace
}  // namespace metastore::engine
