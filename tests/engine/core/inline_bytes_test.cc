#include "engine/core/inline_bytes.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "base/coding.h"

namespace metastore::engine {
namespace {

TEST(InlineBytesTest, EncodesLikeAStringOnBothSidesOfItsCapacity) {
  for (size_t size = 0; size < 2 * InlineBytes::kCapacity; ++size) {
    std::string expected(size, 'k');
    InlineBytes bytes(expected);
    for (const uint64_t number : {uint64_t{0}, uint64_t{127}, uint64_t{128}, UINT64_MAX}) {
      bytes.AppendVarint(number);
      bytes.AppendBig64(number);
      bytes.Append({});
      PutVarint(&expected, number);
      PutBig64(&expected, number);
      ASSERT_EQ(bytes.view(), expected);
    }
    const InlineBytes moved = std::move(bytes);
    EXPECT_EQ(moved.view(), expected);
  }
}

}  // namespace
}  // namespace metastore::engine
