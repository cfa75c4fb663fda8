// Both builds of each kernel are compared with a loop over single bits, at every small length.
#include "base/algorithms/byte_kernels.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/support/seed.h"

namespace metastore {
namespace {

unsigned BitOf(std::string_view bytes, size_t bit) {
  return static_cast<uint8_t>(bytes[bit / 8]) >> bit % 8 & 1;
}

class ByteKernelsTest : public testing::TestWithParam<bool> {
 protected:
  static const ByteKernels& kernels() { return GetParam() ? BestByteKernels() : kBaseByteKernels; }
  std::string RandomBytes(size_t size) {
    std::string bytes(size, '\0');
    std::ranges::generate(bytes, [this] { return static_cast<char>(random_.Next()); });
    return bytes;
  }

  Random random_{test::Seed()};
};

TEST_P(ByteKernelsTest, OnesAreCountedAtEveryLengthAndAlignment) {
  const std::string bytes = RandomBytes(2200);
  uint64_t ones = 0;
  for (size_t from = bytes.size(); from-- > 0;) {
    for (size_t bit = 0; bit < 8; ++bit) ones += BitOf(bytes, 8 * from + bit);
    ASSERT_EQ(kernels().count_ones(std::string_view(bytes).substr(from)), ones) << from;
  }
  EXPECT_EQ(kernels().count_ones(std::string(100'001, '\xff')), 800'008U);
}

TEST_P(ByteKernelsTest, EveryFunctionOfTwoBitsChangesOnlyTheGivenBytes) {
  for (unsigned truth = 0; truth < 16; ++truth) {
    for (size_t size = 0; size < 70; ++size) {
      const std::string x = RandomBytes(size + 1), y = RandomBytes(size);
      std::string result = x;
      kernels().combine(truth, result.data(), y);
      for (size_t bit = 0; bit < 8 * size; ++bit) {
        ASSERT_EQ(BitOf(result, bit), truth >> (2 * BitOf(x, bit) + BitOf(y, bit)) & 1) << truth;
      }
      ASSERT_EQ(result.back(), x.back());
    }
  }
}

TEST_P(ByteKernelsTest, RanksRiseToTheirFieldsAndNeverFall) {
  for (size_t count = 0; count < 200; count += 4) {
    const std::string packed = RandomBytes(count / 4 * 3);
    std::vector<uint8_t> ranks(count + 1);
    std::ranges::generate(ranks, [this] { return static_cast<uint8_t>(random_.Uniform(64)); });
    std::vector<uint8_t> expected = ranks;
    for (size_t i = 0; i < count; ++i) {
      unsigned field = 0;
      for (size_t bit = 0; bit < 6; ++bit) field |= BitOf(packed, 6 * i + bit) << bit;
      expected[i] = std::max<uint8_t>(expected[i], field);
    }
    kernels().raise_ranks(ranks.data(), packed);
    ASSERT_EQ(ranks, expected);
  }
}

INSTANTIATE_TEST_SUITE_P(BaseAndBest, ByteKernelsTest, testing::Bool());

}  // namespace
}  // namespace metastore
