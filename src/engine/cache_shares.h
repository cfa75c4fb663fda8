// CacheShares: divides memory among the caches by what it saves.
//
// Each cache has a claim, and memory that a cache does not use goes to the others in proportion to
// their claims. A claim follows what its cache holds, and grows with each miss that more memory
// would have avoided. While memory is short, it therefore moves until the last byte of each cache
// saves about the same. A scan or a bulk load earns nothing. One thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace metastore::engine {

struct CacheUse {
  uint64_t bytes = 0;
  uint64_t earned_bytes = 0;  // by misses since the last division
  uint64_t needed_bytes = 0;  // it gets these first, up to three quarters of the memory
  bool is_fixed = false;      // by an option, so it shrinks last
  // False for the block cache, which mostly copies what the others hold. Its claim grows only by
  // what it earns.
  bool keeps_what_it_takes = true;
};

class CacheShares {
 public:
  static constexpr size_t kCaches = 3;
  using Limits = std::array<uint64_t, kCaches>;

  // Each cache may keep `least_bytes` even if there is no room.
  explicit CacheShares(uint64_t least_bytes) : least_bytes_(static_cast<double>(least_bytes)) {}

  // The caches fit in `room_bytes` if each shrinks to its limit. Several of them may grow into the
  // same free memory, so divide again when that runs out.
  Limits Divide(uint64_t room_bytes, const std::array<CacheUse, kCaches>& uses);

 private:
  const double least_bytes_;
  // Both exclude what a cache gets first.
  std::array<double, kCaches> claims_{};
  std::array<double, kCaches> granted_{};
};

}  // namespace metastore::engine
