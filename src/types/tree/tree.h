// Tree: a counted B+tree of pages (engine/core/page.h), which holds a collection's elements.
//
// Rows are found by key or by rank in O(log n). Pages are fetched by number, never through a
// RocksDB iterator, so the cost of a command does not depend on what was deleted earlier. The root
// has a fixed number; a tree without a root is empty. A list uses ranks only and has no keys.
//
//   number         := kind:u8 serial:be56         serial 0: the root
//   external value := number:be64 head size:be32  the value is `head` followed by the row with that
//                                                 page number, and `size` covers both
//
// A head holds what must be readable and writable without the rest, such as a hash field's expiry
// time. Heads are empty before state machine 10.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/dry_run.h"
#include "base/unwind.h"
#include "engine/core/page.h"
#include "engine/core/view.h"

namespace metastore::types {

// Stored: never renumber.
enum class TreeKind : uint8_t {
  kElements = 0,
  kScores = 1,     // a sorted set's members in score order
  kDeadlines = 2,  // a hash's fields in expiry order
  kGroups = 3,     // a stream's groups, consumers and pending entries
  kFilters = 4,    // a list's hidden rows (list_tree.h)
};

// Constants of the state machine.
inline constexpr size_t kMaxLeafBytes = 2048;
inline constexpr size_t kMaxBranchBytes = 4096;
inline constexpr size_t kMaxInlineValueBytes = 512;

inline constexpr int kSerialBits = 56;
inline engine::PageId RootOf(uint64_t collection, TreeKind kind) {
  return {collection, uint64_t{static_cast<uint8_t>(kind)} << kSerialBits};
}

struct ExternalValue {
  static constexpr size_t kMinEncodedBytes = 12;
  uint64_t number;
  uint64_t size;
  std::string_view head = {};

  static ExternalValue Decode(std::string_view value);
  std::string Encode() const;
};

// Whether a command may skip the stored values that it does not need. Older state machines read
// them, and the work of their entries must not change.
inline bool MaySkipValues(const engine::View& view) {
  return view.machine_version() >= engine::kBoundedWork;
}

// The value of a branch entry.
std::string EncodeChild(uint64_t number, uint64_t rows, std::optional<uint64_t> weight = {});

class TreeCursor;

class Tree {
 public:
  Tree(const engine::View& view, uint64_t collection, TreeKind kind)
      : view_(&view), root_(RootOf(collection, kind)) {}

  uint64_t size() const;
  // `value` may be null, which also avoids reading an external value.
  bool Get(std::string_view key, std::string* value) const;
  // Returns the page that *entry points into, or null if there is no such row. The page may lack
  // the leaf's other rows.
  engine::PageRef FindEntry(std::string_view key, engine::Page::Entry* entry) const;
  // Reads what follows the head.
  void ReadTail(const ExternalValue& external, std::string* tail) const;
  // How many rows have a smaller key.
  uint64_t Rank(std::string_view key) const;
  // How many of the first rows must go to leave at most this weight (engine/core/page.h). Subtrees
  // that have no weight count as empty.
  uint64_t RowsBeyondWeight(uint64_t max_weight) const;

  // A cursor past the last row is invalid.
  TreeCursor At(uint64_t rank) const;
  TreeCursor LowerBound(std::string_view key) const;

 protected:
  friend class TreeCursor;

  engine::PageId IdOf(uint64_t number) const { return {root_.collection, number}; }
  // The page must exist.
  engine::PageRef Read(uint64_t number) const;
  // `number` is the parent's. A dry run that misses the child may also load its neighbours.
  engine::PageRef ReadChild(uint64_t number, const engine::Page& parent, size_t child) const;
  void NoteNeighbours(uint64_t number, const engine::Page& parent, size_t child) const;
  void ReadExternal(std::string_view reference, std::string* value) const;
  // Null for a tree without a root. A point lookup passes no `rows_before`.
  engine::PageRef FindLeaf(std::string_view key, uint64_t* rows_before) const;

  const engine::View* view_;
  engine::PageId root_;
};

// Must not outlive the View, nor be used after a write to its tree.
class TreeCursor {
 public:
  explicit TreeCursor(const Tree& tree) : tree_(tree) {}

  bool Valid() const { return leaf_ != nullptr; }
  uint64_t rank() const { return rank_; }
  // Both are good until the next move.
  std::string_view key() const { return entry().key; }
  std::string_view value() const { return entry().external ? External() : entry_.value; }
  // Whether value() needs another read.
  bool external() const { return entry().external; }
  // The first bytes of an external value, which may be none.
  std::string_view head() const { return ExternalValue::Decode(entry().value).head; }
  uint64_t value_size() const {
    return entry().external ? ExternalValue::Decode(entry_.value).size : entry_.value.size();
  }

  void Next() { MoveTo(rank_ + 1); }
  void Prev() { MoveTo(rank_ - 1); }
  void MoveTo(uint64_t rank) {
    rank_ = rank;
    if (leaf_ == nullptr || rank - leaf_rank_ >= leaf_->size()) [[unlikely]] {
      if (!LoadLeaf()) return;
    }
    ++uncharged_moves_;
    entry_ = (*leaf_)[rank - leaf_rank_];
  }
  void Seek(std::string_view key);

 private:
  const engine::Page::Entry& entry() const {
    // In a dry run, a tree may have fewer rows than its record counts.
    if (leaf_ == nullptr && DryRun::active()) [[unlikely]]
      throw unwind::DataMissing();
    return entry_;
  }
  bool LoadLeaf();
  // For a dry run, in which a scan asks for three times as much as it has read so far.
  void NoteLeavesAhead(const engine::Page& parent, size_t child) const;
  void NoteValuesAhead() const;
  std::string_view External() const;

  Tree tree_;
  engine::PageRef leaf_;
  uint64_t leaf_rank_ = 0;  // of its first row
  uint64_t rank_ = 0;
  uint64_t uncharged_moves_ = 0;  // since the last LoadLeaf
  uint64_t scanned_leaves_ = 0;
  mutable uint64_t scanned_values_ = 0;
  engine::Page::Entry entry_;
  mutable std::string external_;
  mutable uint64_t external_rank_ = UINT64_MAX;
};

}  // namespace metastore::types
