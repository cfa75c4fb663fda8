// The seed of a random test: 1, so that every run checks the same cases, unless TEST_SEED=n
// selects another.
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <random>

namespace metastore::test {

inline uint64_t Seed() {
  const char* given = std::getenv("TEST_SEED");
  uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
  std::printf("seed: TEST_SEED=%llu\n", static_cast<unsigned long long>(seed));
  return seed;
}

}  // namespace metastore::test
