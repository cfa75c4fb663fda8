#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "engine/core/page.h"
#include "tests/support/seed.h"

namespace metastore::engine {
namespace {

// Most keys share a beginning, whose length is near that of a head or of the longest prefix.
std::string KeyNear(Random& random, const std::string& stem) {
  std::string key =
      stem.substr(0, random.OneIn(12) ? random.Uniform(stem.size() + 1) : stem.size());
  for (uint64_t left = random.Uniform(6); left > 0; --left)
    key.push_back("\0a\xff"[random.Uniform(3)]);
  return key;
}

void EditAndSearch(Random& random, uint64_t level) {
  const std::string stem(random.Uniform(32), 'a'), value(Page::kWeighedChildBytes, '\0');
  std::vector<std::string> keys;
  Page page;
  ASSERT_TRUE(page.Apply({PageEdit::kCreate, level}));
  for (int step = 0; step < 60; ++step) {
    const std::string key = level > 0 && random.OneIn(20) ? "" : KeyNear(random, stem);
    const auto at = std::ranges::lower_bound(keys, key);
    const auto index = static_cast<size_t>(at - keys.begin());
    const bool is_there = at != keys.end() && *at == key;
    if (level == 0 || (!keys.empty() && !keys[0].empty())) {
      ASSERT_EQ(page.LowerBound(key), index);
      ASSERT_EQ(page.HasKey(index, key), is_there);
    }
    if (level > 0 && !keys.empty()) {
      ASSERT_EQ(page.ChildFor(key), std::max<size_t>(index + (is_there ? 1 : 0), 1) - 1);
    }
    if (is_there || random.OneIn(6)) {
      const size_t removed = std::min<size_t>(random.Uniform(6), keys.size() - index);
      ASSERT_TRUE(page.Apply({PageEdit::kSplice, index, removed}));
      keys.erase(at, at + static_cast<ptrdiff_t>(removed));
    } else {
      ASSERT_TRUE(page.Apply({PageEdit::kSplice, index, 0, Page::Entry{key, value}.Encode()}));
      keys.insert(at, key);
    }
    if (!random.OneIn(10)) continue;
    std::string encoded;
    page.AppendTo(&encoded);
    ASSERT_TRUE(page.Decode(encoded));
  }
}

TEST(PageSearchTest, AgreesWithASortedListWhileTheCommonPrefixChanges) {
  Random random(test::Seed());
  for (int round = 0; round < 1000 && !HasFailure(); ++round) EditAndSearch(random, round % 2);
}

}  // namespace
}  // namespace metastore::engine
