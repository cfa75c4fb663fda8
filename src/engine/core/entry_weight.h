// EntryWeight: how much an entry has written. A Txn holds all of it in memory until the commit, and
// the commands that share an entry may be small and write much: BITOP takes 40 bytes of the log and
// writes a string of up to 512 MB.
//
// It follows from the entry and the state alone, not from which entries share a commit, so that
// every replica may judge commands by it. A large value that is written again counts once.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "engine/core/table_hash.h"
#include "engine/core/view.h"

namespace metastore::engine {

// What the commands of one entry may write before the next ones are refused: memory holds it three
// times until it is committed. A constant of the state machine.
inline constexpr uint64_t kMaxEntryWeight = uint64_t{1} << 30;

class EntryWeight {
 public:
  static constexpr uint64_t kWriteBytes = 64;  // beside key and value

  void Begin() {
    bytes_ = 0;
    if (!large_.empty()) large_.clear();
  }
  uint64_t bytes() const { return bytes_; }

  void Add(uint64_t bytes) { bytes_ += bytes; }
  void Put(Family family, std::string_view key, size_t value_bytes) {
    bytes_ += kWriteBytes + key.size() + value_bytes;
    const bool large = value_bytes >= kLargeBytes;
    if (!large && large_.empty()) return;
    const auto old = large_.find(Key(family, key));
    if (old == large_.end()) {
      if (large) large_.emplace(OwnKey(family, key), value_bytes);
      return;
    }
    bytes_ -= old->second;
    if (large) {
      old->second = value_bytes;
    } else {
      large_.erase(old);
    }
  }
  void Delete(Family family, std::string_view key) { Put(family, key, 0); }

 private:
  static constexpr size_t kLargeBytes = 2 << 10;

  using Key = std::pair<Family, std::string_view>;
  using OwnKey = std::pair<Family, std::string>;
  // They let a Key look up an OwnKey.
  struct Hash {
    using is_transparent = void;
    size_t operator()(const Key& key) const {
      return TableHash(key.second, static_cast<uint64_t>(key.first));
    }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const Key& a, const Key& b) const { return a == b; }
  };

  uint64_t bytes_ = 0;
  std::unordered_map<OwnKey, uint64_t, Hash, Equal> large_;  // the large values
};

}  // namespace metastore::engine
