#include "engine/pages/leaf_search.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "base/random.h"
#include "engine/core/page_patch.h"
#include "tests/support/seed.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kSearchedKeys = 30;

std::string SearchedKey(uint64_t number) { return number == 0 ? "" : std::to_string(number); }

std::string EntryOf(std::string_view key, std::string_view value) {
  return std::string(Page::Entry{key, value}.Encode());
}

// The encoded entry, or "" if there is none.
std::string EntryIn(const Page& page, std::string_view key) {
  const size_t index = page.LowerBound(key);
  return page.HasKey(index, key) ? page.Slice(index, index + 1) : "";
}

// Keeps the keys sorted and distinct. Returns the encoded edit.
std::string EditAtRandom(Random& random, Page* page) {
  const std::string key = SearchedKey(random.Uniform(kSearchedKeys));
  const size_t index = page->LowerBound(key);
  const uint64_t removed = random.Uniform(std::min<size_t>(3, page->size() - index) + 1);
  std::string data(random.Uniform(200), static_cast<char>(random.Next()));
  PageEdit edit{PageEdit::kSplice, index, 0};
  if (random.OneIn(50)) {
    edit = {PageEdit::kCreate};
    data = page->Slice(index, page->size());
  } else if (random.OneIn(20)) {
    edit = {PageEdit::kAllocate};
  } else if (random.OneIn(4)) {
    edit.amount = removed;
    data = page->Slice(index + removed / 2, index + removed - removed % 2);
  } else if (page->HasKey(index, key)) {
    edit = {PageEdit::kSetValue, index, random.Uniform(2)};
  } else {
    data = EntryOf(key, data);
  }
  edit.data = data;
  EXPECT_TRUE(page->Apply(edit));
  std::string encoded;
  edit.AppendTo(&encoded);
  return encoded;
}

TEST(LeafSearchTest, FindsWhatTheDecodedPageHoldsAfterRandomEdits) {
  const uint64_t seed = test::Seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  Random random(seed);
  Page page;
  for (int round = 0; round < 300; ++round) {
    std::string stored, edits;
    page.AppendTo(&stored);
    for (uint64_t i = random.Uniform(40); i > 0; --i) edits += EditAtRandom(random, &page);
    for (uint64_t number = 0; number < kSearchedKeys; ++number) {
      const std::string key = SearchedKey(number);
      LeafSearch search(key);
      ASSERT_TRUE(search.Decode(stored) && search.ApplyAll(edits));
      const PageRef excerpt = search.Excerpt();
      ASSERT_EQ(excerpt->Slice(0, excerpt->size()), EntryIn(page, key));
    }
  }
}

TEST(LeafSearchTest, GivesUpOnBranchesRepeatedKeysPatchesAndDamage) {
  const std::string leaf = std::string(2, '\0') + EntryOf("a", "1") + EntryOf("b", "2");
  const auto follows = [&](const PageEdit& edit) {
    std::string encoded;
    edit.AppendTo(&encoded);
    LeafSearch search("a");
    return search.Decode(leaf) && search.ApplyAll(encoded);
  };
  EXPECT_TRUE(follows(PatchValue(1, 0, "x")));
  EXPECT_FALSE(follows(PatchValue(0, 0, "x")));
  EXPECT_FALSE(follows({PageEdit::kCreate, 1}));
  EXPECT_FALSE(follows({PageEdit::kSplice, 1, 0, EntryOf("a", "3")}));
  EXPECT_FALSE(follows({PageEdit::kSplice, 1, 2}));
  EXPECT_FALSE(follows({PageEdit::kSetValue, 2}));
  EXPECT_FALSE(follows({PageEdit::kAddRows, 0, 1}));
  EXPECT_FALSE(LeafSearch("a").Decode(leaf.substr(0, leaf.size() - 1)));
}

}  // namespace
}  // namespace metastore::engine
