// Overlay: the gathered writes of one column family of a Txn. Point reads go through an
// open-addressing hash table, because nearly every write looks its key up first; the order of the
// keys is kept only from the first iterator of a turn on, because most turns have none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/change_marks.h"

namespace metastore::engine {

// Bytes that live until Clear, at addresses that do not move.
class KeyArena {
 public:
  std::string_view Add(std::string_view bytes);
  void Clear();

  struct Mark {
    size_t blocks, used, large;
  };
  Mark mark() const { return {blocks_.size(), used_, large_.size()}; }
  // Frees what was added since the mark.
  void RollBack(const Mark& mark);

 private:
  static constexpr size_t kBlockBytes = 256 << 10;
  std::vector<std::unique_ptr<char[]>> blocks_;  // the last one is being filled
  size_t used_ = 0;                              // of the last block
  std::vector<std::unique_ptr<char[]>> large_;   // keys that have a block of their own
};

class Overlay {
 public:
  struct Write {
    std::string_view key;
    std::optional<std::string> value;  // none: the key is deleted
    uint64_t saved_for = 0;            // the last level that has kept an earlier value
  };

  // Null when the overlay says nothing about the key. Good until the next Set or Clear.
  const Write* Find(std::string_view key) const;
  // Returns how many bytes the overlay grew by (negative when a value shrank).
  int64_t Set(std::string_view key, std::optional<std::string>&& value);
  void Clear();

  // What Set replaces is kept from here on, until RollBack puts it in its place again or Forget.
  // Calls nest. Every write command makes one, so it allocates nothing in the steady state.
  void KeepReplaced() { ++unopened_levels_; }
  void RollBack();
  void ForgetReplaced() {
    if (unopened_levels_ > 0) {
      --unopened_levels_;
      return;
    }
    const auto first = replaced_.begin() + static_cast<ptrdiff_t>(levels_.back().replaced);
    levels_.pop_back();
    if (levels_.empty()) return replaced_.clear();
    // A transaction that rewrites one value many times must not keep every version of it.
    const auto is_covered = [&outer = levels_.back()](const Replaced& replaced) {
      return replaced.position >= outer.writes || replaced.saved_for >= outer.number;
    };
    replaced_.erase(std::remove_if(first, replaced_.end(), is_covered), replaced_.end());
  }
  // Whether Set has made or replaced this element of writes() since the innermost KeepReplaced.
  bool IsRecent(const Write& write) const {
    if (levels_.empty() || unopened_levels_ > 0) return false;
    return write.saved_for >= levels_.back().number ||
           static_cast<size_t>(&write - writes_.data()) >= levels_.back().writes;
  }

  struct Contents {
    KeyArena keys;
    std::vector<Write> writes;
  };
  // Like Clear, but the writes move to *out, which must be empty.
  void MoveTo(Contents* out);

  bool empty() const { return writes_.empty(); }
  // In the order in which the keys were first written, which is the same on every replica.
  const std::vector<Write>& writes() const { return writes_; }

  // Visits the writes that have changed since the last call. No KeepReplaced may be open.
  template <class Visit>
  void TakeChanges(Visit visit) {
    changed_.Take(writes_.size(), [&](size_t position) { visit(writes_[position]); });
  }

  // Positions in writes() in byte order. Kept up to date by later Sets.
  struct KeyLess {
    using is_transparent = void;
    const Overlay* overlay;
    bool operator()(uint32_t a, uint32_t b) const { return Key(a) < Key(b); }
    bool operator()(uint32_t a, std::string_view b) const { return Key(a) < b; }
    bool operator()(std::string_view a, uint32_t b) const { return a < Key(b); }
    std::string_view Key(uint32_t position) const { return overlay->writes_[position].key; }
  };
  using Order = std::set<uint32_t, KeyLess>;
  const Order& Sorted() const;

  Overlay() = default;
  Overlay(const Overlay&) = delete;
  Overlay& operator=(const Overlay&) = delete;

 private:
  // A slot holds the upper half of the key's hash and the position in writes_ plus one, so that a
  // probe touches a key only when it is nearly certain to be the one. 0 is a free slot.
  size_t FindSlot(std::string_view key, uint64_t hash) const;
  bool IsLastFound(std::string_view key) const {
    return last_found_ < writes_.size() && writes_[last_found_].key == key;
  }
  int64_t Replace(uint32_t position, std::optional<std::string>&& value);
  // A power of two, more than twice the writes.
  void SetSlots(size_t count);
  // After so many writes have been removed, which were all.
  void ResetIndex(size_t removed);

  KeyArena keys_;
  std::vector<Write> writes_;
  std::vector<uint64_t> slots_;  // a power of two, at most half full
  mutable std::optional<Order> order_;
  ChangeMarks changed_;
  // A command writes the key that it has read, and a pipeline often works on one collection.
  mutable uint32_t last_found_ = UINT32_MAX;

  // The state at a call of KeepReplaced.
  struct Level {
    uint64_t number;
    size_t writes, replaced;
    KeyArena::Mark keys;
  };
  std::vector<Level> levels_;
  size_t unopened_levels_ = 0;  // the innermost ones, which the next Set adds to levels_
  uint64_t last_level_ = 0;
  // A key that is written repeatedly is kept once per level.
  struct Replaced {
    uint32_t position;
    std::optional<std::string> value;
    uint64_t saved_for;
  };
  std::vector<Replaced> replaced_;
};

}  // namespace metastore::engine
