// The page edit with which filters set their bits.
#include "engine/core/page_patch.h"

#include <gtest/gtest.h>

#include <string>

#include "types/tree/tree.h"

namespace metastore::engine {
namespace {

TEST(PagePatchTest, OverwritesOnlyBytesWithinAnInlineValue) {
  std::string entries;
  Page::Entry{"a", "0123"}.AppendTo(&entries);
  Page::Entry{"b", "a reference.", true}.AppendTo(&entries);
  Page leaf;
  ASSERT_TRUE(leaf.Apply({PageEdit::kCreate, 0, 0, entries}));
  std::string operand;
  PatchValue(0, 2, "xy").AppendTo(&operand);
  EXPECT_EQ(operand, std::string("\2\0\4\2xy", 6));
  ASSERT_TRUE(leaf.ApplyAll(operand));
  EXPECT_EQ(leaf[0].value, "01xy");

  EXPECT_FALSE(Page(leaf).Apply(PatchValue(0, 3, "xy")));
  EXPECT_FALSE(Page(leaf).Apply(PatchValue(0, UINT64_MAX - kFirstPatchAmount, "x")));
  EXPECT_FALSE(Page(leaf).Apply(PatchValue(1, 0, "x")));
  EXPECT_FALSE(Page(leaf).Apply(PatchValue(2, 0, "x")));

  entries.clear();
  Page::Entry{"a", types::EncodeChild(1, 1, 1)}.AppendTo(&entries);
  Page branch;
  ASSERT_TRUE(branch.Apply({PageEdit::kCreate, 1, 0, entries}));
  EXPECT_FALSE(branch.Apply(PatchValue(0, 0, "x")));
}

}  // namespace
}  // namespace metastore::engine
