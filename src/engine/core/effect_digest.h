// EffectDigest: a number that stands for every write of the state machine's history, in order.
// Replicas that applied the same log have the same digest at the same index; a difference means
// that one of them computed something else. It costs two hashes of a write and no reading.
//
// Before state machine 9 Family::kSystem is left out. From then on only the records that are
// written once per commit are, because nodes commit at different points.
#pragma once

#include <xxhash.h>

#include <cstdint>
#include <string_view>

#include "engine/core/system_keys.h"
#include "engine/core/view.h"

namespace metastore::engine {

class EffectDigest {
 public:
  uint64_t value() const { return value_; }
  void Restore(uint64_t value) { value_ = value; }

  void Entry(uint64_t index) { Mix(index); }
  void set_covers_system(bool covers) { covers_system_ = covers; }
  // For state whose record is written once per commit.
  void State(std::string_view encoded) {
    if (covers_system_) Mix(XXH3_64bits(encoded.data(), encoded.size()));
  }
  void Put(Family family, std::string_view key, std::string_view value) {
    Write(kPut, family, key, value);
  }
  void Delete(Family family, std::string_view key) { Write(kDelete, family, key, {}); }
  void DeleteRange(Family family, std::string_view from, std::string_view to) {
    Write(kDeleteRange, family, from, to);
  }
  void Edit(uint64_t page_hash, uint64_t kind, uint64_t index, uint64_t amount,
            std::string_view data) {
    Mix(page_hash + (index << 8 | kind));
    Mix(data.empty() ? amount : XXH3_64bits_withSeed(data.data(), data.size(), amount));
  }

 private:
  enum Kind : uint64_t { kPut = 1, kDelete = 2, kDeleteRange = 3 };

  static bool IsWrittenPerCommit(std::string_view key) {
    return key == kAppliedKey || key == kDatabasesKey || key == kMembershipKey ||
           key == kTopologyKey || key.starts_with(kCountsPrefix) || key.starts_with(kSessionPrefix);
  }
  void Write(Kind kind, Family family, std::string_view key, std::string_view value) {
    if (family == Family::kSystem && (!covers_system_ || IsWrittenPerCommit(key))) return;
    uint64_t seed = kind << 8 | static_cast<uint64_t>(family);
    seed = XXH3_64bits_withSeed(key.data(), key.size(), seed);
    Mix(XXH3_64bits_withSeed(value.data(), value.size(), seed));
  }
  // Order matters: a multiplication by an odd number and a shift, after splitmix64.
  void Mix(uint64_t number) {
    value_ = (value_ ^ number) * 0x9e3779b97f4a7c15;
    value_ ^= value_ >> 32;
  }

  uint64_t value_ = 0;
  bool covers_system_ = false;
};

}  // namespace metastore::engine
