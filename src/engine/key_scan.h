// KeyScan: tells the record cache which keys RocksDB holds, after a restart or after the cache was
// emptied. From then on the cache can answer that a key does not exist. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace metastore::engine {

class Database;

class KeyScan {
 public:
  // A scan begins only after this many cache misses, and one more for every kKeysPerMiss keys, so
  // that it costs less than the lookups that preceded it.
  static constexpr uint64_t kMinMisses = 10'000;
  static constexpr uint64_t kKeysPerMiss = 8;
  static constexpr size_t kKeysPerStep = 1 << 18;

  // Begins or continues a scan, if one is due. RocksDB must hold every commit up to `commit`.
  void Step(const Database& database, uint64_t commit);

 private:
  bool IsDue(const Database& database);

  uint64_t earlier_misses_ = 0;          // when the cache last knew all keys
  std::optional<std::string> next_key_;  // of the scan in progress
};

}  // namespace metastore::engine
