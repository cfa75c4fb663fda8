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
#include <vector>

#include "engine/core/table_hash.h"
#include "engine/core/view.h"

namespace metastore::engine {

// What the commands of one entry may write before the next ones are refused. From state machine 12
// it applies only to entries without a memory budget. A constant of the state machine.
inline constexpr uint64_t kMaxEntryWeight = uint64_t{1} << 30;

class EntryWeight {
 public:
  static constexpr uint64_t kWriteBytes = 64;  // beside key and value
  static constexpr size_t kLargeBytes = 2 << 10;

  void Begin() {
    bytes_ = upkeep_bytes_ = 0;
    if (!large_.empty()) large_.clear();
    replaced_.clear();
  }
  uint64_t bytes() const { return bytes_; }
  // The part of them that kept the key index current.
  uint64_t upkeep_bytes() const { return upkeep_bytes_; }
  void CountUpkeep(uint64_t bytes) { upkeep_bytes_ += bytes; }

  void Add(uint64_t bytes) { bytes_ += bytes; }
  void Put(Family family, std::string_view key, size_t value_bytes) {
    bytes_ += kWriteBytes + key.size() + value_bytes;
    const bool large = value_bytes >= kLargeBytes;
    if (!large && large_.empty()) return;
    auto old = large_.find(Key(family, key));
    const bool is_new = old == large_.end();
    if (is_new && !large) return;
    if (is_new) old = large_.emplace(OwnKey(family, key), Large()).first;
    Large& value = old->second;
    if (saving_ && std::exchange(value.epoch, epoch_) != epoch_) {
      replaced_.push_back({&*old, value.bytes, is_new});
    }
    bytes_ -= std::exchange(value.bytes, large ? value_bytes : 0);
  }
  void Delete(Family family, std::string_view key) { Put(family, key, 0); }

  // For save points, which may nest. Begin invalidates all marks.
  struct Mark {
    uint64_t bytes;
    uint64_t upkeep_bytes;
    size_t replaced;
  };
  Mark Save() {
    saving_ = true;
    ++epoch_;
    return {bytes_, upkeep_bytes_, replaced_.size()};
  }
  void RollBack(const Mark& mark) {
    for (; replaced_.size() > mark.replaced; replaced_.pop_back()) {
      const Replaced& replaced = replaced_.back();
      replaced.value->second.bytes = replaced.bytes;
      if (replaced.was_new) large_.erase(large_.find(replaced.value->first));
    }
    bytes_ = mark.bytes;
    upkeep_bytes_ = mark.upkeep_bytes;
    ++epoch_;
  }
  // Call it when the outermost save point has ended.
  void ForgetSaved() {
    saving_ = false;
    replaced_.clear();
  }

 private:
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

  struct Large {
    uint64_t bytes = 0;  // 0: the value is no longer large
    uint64_t epoch = 0;  // the last one in which replaced_ has kept an earlier size
  };
  using LargeValues = std::unordered_map<OwnKey, Large, Hash, Equal>;
  struct Replaced {
    LargeValues::value_type* value;
    uint64_t bytes;
    bool was_new;
  };

  uint64_t bytes_ = 0;
  uint64_t upkeep_bytes_ = 0;
  LargeValues large_;
  bool saving_ = false;
  uint64_t epoch_ = 0;  // changes with each Save and RollBack
  std::vector<Replaced> replaced_;
};

}  // namespace metastore::engine
