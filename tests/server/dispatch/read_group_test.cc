#include "server/dispatch/read_group.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace metastore::server {
namespace {

using Words = std::vector<std::string>;

class ReadGroupTest : public testing::Test {
 protected:
  void Add(ReadGroup* group, Words words, uint64_t seed, int64_t now_ns = 0) {
    const std::vector<std::string_view> args(words.begin(), words.end());
    group->Add({&session_, ReplySlot(), nullptr, 0, 2, false, kLinearizable, seed}, args, now_ns);
    for (std::string& word : words) word.assign(word.size(), '!');  // the input goes on
  }
  static Words ArgsOf(const ReadGroup& group, size_t i) {
    std::vector<std::string_view> args = {"of", "another", "read", "before"};
    group.GetArgs(i, &args);
    return Words(args.begin(), args.end());
  }

  Session session_{1, SessionKind::kResp, 0};
};

TEST_F(ReadGroupTest, EachReadHasItsArgumentsAlsoInAnotherGroup) {
  ReadGroup parked, group;
  Add(&group, {"GET", "a"}, 1);
  Add(&parked, {"MGET", "", "long key", ""}, 2);
  Add(&parked, {"DBSIZE"}, 3);
  group.Add(std::move(parked), 0);
  Add(&group, {"GET", ""}, 4);
  ASSERT_EQ(group.size(), 4u);
  EXPECT_EQ(ArgsOf(group, 0), Words({"GET", "a"}));
  EXPECT_EQ(ArgsOf(group, 1), Words({"MGET", "", "long key", ""}));
  EXPECT_EQ(ArgsOf(group, 2), Words({"DBSIZE"}));
  EXPECT_EQ(ArgsOf(group, 3), Words({"GET", ""}));
  for (size_t i = 0; i < group.size(); ++i) EXPECT_EQ(group.at(i).seed, i + 1);
}

TEST_F(ReadGroupTest, ItCountsItsReadsAndBeginsWithTheFirst) {
  ReadGroup group;
  Add(&group, {"GET", "a"}, 1, 10);
  Add(&group, {"GET", "b"}, 2, 20);
  EXPECT_EQ(group.start_ns(), 10);
  EXPECT_EQ(group.counted_bytes(), 2 * (4 + kCommandOverheadBytes));
  group.Clear();
  EXPECT_TRUE(group.empty());
  EXPECT_EQ(group.counted_bytes(), 0u);
  Add(&group, {"GET", "c"}, 3, 30);
  EXPECT_EQ(group.start_ns(), 30);
  EXPECT_EQ(ArgsOf(group, 0), Words({"GET", "c"}));
}

}  // namespace
}  // namespace metastore::server
