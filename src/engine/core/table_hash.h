// The hash of keys in tables in memory. Clients choose the keys, and with a hash that is the same
// everywhere they could choose thousands that share a place: one SADD of 60,000 such members took 8
// s. So each process has its own, and nothing that leaves the process, or differs between replicas,
// may follow from it.
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <random>
#include <string_view>

namespace metastore::engine {

inline uint64_t TableHash(std::string_view key, uint64_t kind = 0) {
  static const uint64_t seed = [] {
    std::random_device device;
    return uint64_t{device()} << 32 | device();
  }();
  return XXH3_64bits_withSeed(key.data(), key.size(), seed + kind);
}

}  // namespace metastore::engine
