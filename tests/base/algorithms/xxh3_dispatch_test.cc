#include <gtest/gtest.h>
#include <xxhash.h>

#include <memory>
#include <string>
#include <string_view>

#include "base/random.h"

namespace metastore {
namespace {

// The streaming functions are not wrapped, so they show what the plain library computes.
uint64_t StreamedHash(std::string_view bytes, uint64_t seed) {
  const std::unique_ptr<XXH3_state_t, XXH_errorcode (*)(XXH3_state_t*)> state(XXH3_createState(),
                                                                              XXH3_freeState);
  XXH3_64bits_reset_withSeed(state.get(), seed);
  XXH3_64bits_update(state.get(), bytes.data(), bytes.size());
  return XXH3_64bits_digest(state.get());
}

TEST(Xxh3DispatchTest, WideVectorsGiveTheSameHashAtEveryLengthAndAlignment) {
  Random random(1);
  std::string data(120'000, '\0');
  for (char& byte : data) byte = static_cast<char>(random.Next());
  for (size_t size = 0; size < 110'000; size += size < 2200 ? 1 : 997) {
    const std::string_view bytes = std::string_view(data).substr(random.Uniform(64), size);
    ASSERT_EQ(XXH3_64bits(bytes.data(), size), StreamedHash(bytes, 0)) << size;
    for (const uint64_t seed : {uint64_t{0}, random.Next()}) {
      ASSERT_EQ(XXH3_64bits_withSeed(bytes.data(), size, seed), StreamedHash(bytes, seed)) << size;
    }
  }
}

}  // namespace
}  // namespace metastore
