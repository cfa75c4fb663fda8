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

}  // namespace
}  // namespace metastore::engine
