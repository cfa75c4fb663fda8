// The writing side of a Tree.
//
// A page that exceeds its size is split. One that falls below a quarter is merged with a neighbour
// if they fit three quarters of a page. The first and last leaves are special, because queues work
// there: they split off only the new row, and are removed when empty instead of being merged.
// From state machine 10, a long key that belongs at either end of a full leaf gets a new leaf at
// once. A split would write it, or its equally long neighbour, a second time.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "types/tree/tree.h"

namespace metastore::types {

// The subtrees that were cut off and await deletion are the keys (PageId::Key) of the tree of this
// id. No collection has it, since ids begin with a log index. A kFilters root is queued there
// too, but is not cut off.
inline constexpr uint64_t kDetachedId = 1;
// EraseRanks detaches a longer range.
inline constexpr uint64_t kMaxErasedAtOnce = 1024;

// Arguments must not point into the tree.
class WritableTree : public Tree {
 public:
  WritableTree(engine::Txn& txn, uint64_t collection, TreeKind kind)
      : Tree(txn, collection, kind), txn_(&txn) {}

  // True if the key is new. If the value is external, its first `head_bytes` become its head.
  bool Put(std::string_view key, std::string_view value, size_t head_bytes = 0);
  // Replaces the head of an external value, which must exist, and leaves the rest unread.
  void SetHead(std::string_view key, std::string_view head);
  // Overwrites a part of a value, which must exist and not be external.
  void Patch(std::string_view key, uint64_t offset, std::string_view bytes);
  // Puts rows in ascending order above all present keys, with one edit per leaf.
  void Append(std::span<const engine::Page::Entry> rows);
  // False if there is no such row.
  bool Erase(std::string_view key);

  void InsertAt(uint64_t rank, std::string_view value);
  // Puts rows directly after the one at `rank`, in its leaf, with one edit per leaf. Keys may
  // repeat. No key that the tree has ever held may sort strictly between that row's and theirs.
  void InsertAfter(uint64_t rank, std::span<const engine::Page::Entry> rows);
  void SetAt(uint64_t rank, std::string_view value);
  // Removes one row. Either output may be null.
  void TakeAt(uint64_t rank, std::string* key, std::string* value);
  // Removes the rows [first, end) with work that does not depend on their number.
  void EraseRanks(uint64_t first, uint64_t end) { Cut(first, end, end - first > kMaxErasedAtOnce); }
  // The same, but every removed row is later shown to the caller of SweepDetached.
  void DetachRanks(uint64_t first, uint64_t end) { Cut(first, end, true); }

  // Deletes a page that no branch refers to, and everything below it.
  void DeleteSubtree(uint64_t number);
  // Queues such a page for SweepDetached.
  void Detach(uint64_t number);

 private:
  enum class End : uint8_t { kNone, kFront, kBack };
  // The way from the root to a row.
  struct Path {
    struct Step {
      uint64_t number;
      size_t index;
    };
    // A split leaves at least two children on either side.
    std::array<Step, 64> branches;
    size_t depth = 0;
    Step row;
    engine::PageRef leaf;
    bool leftmost = true, rightmost = true;  // the leaf

    bool Holds(std::string_view key) const { return leaf->HasKey(row.index, key); }
  };

  template <class Choose>
  void Descend(Choose choose_child, Path* path);
  // False only in a dry run, if a page is not loaded.
  bool Find(std::string_view key, Path* path);
  void Find(uint64_t rank, Path* path);

  size_t Edit(uint64_t number, const engine::PageEdit& edit) {
    return txn_->EditPage(IdOf(number), edit);
  }
  // The branch value for a child that holds the entries [first, end) of `page`.
  std::string ChildValue(uint64_t number, const engine::Page& page, size_t first, size_t end) const;
  // Takes the rows and the weight of a branch entry from its child.
  void Recount(uint64_t parent, size_t index);
  void CountAlong(const Path& path, engine::PageEdit::Kind kind, uint64_t rows, uint64_t weight);
  uint64_t Allocate();
  uint64_t CopyToNewPage(const engine::Page& page, size_t first, size_t end);
  // Returns the reference if the value needs a row of its own, and otherwise nothing.
  std::string StoreIfLarge(std::string_view value, size_t head_bytes = 0);
  std::string StoreExternal(uint64_t number, std::string_view value, size_t head_bytes);
  void DeleteExternals(const engine::Page& leaf, size_t first, size_t end);

  void Insert(Path* path, std::string_view key, std::string_view value, size_t head_bytes = 0);
  // Inserts the first rows, until the leaf is full, and returns their number.
  size_t FillLeaf(const Path& path, std::span<const engine::Page::Entry> rows);
  bool NeedsNewLeaf(const Path& path, std::string_view key) const;
  // `entry` is the encoded row. Shortens the path by one level.
  void InsertLeaf(Path* path, std::string_view key, std::string_view entry, uint64_t weight);
  void Replace(const Path& path, std::string_view value, size_t head_bytes = 0);
  void Reweigh(const Path& path, uint64_t before, uint64_t after);
  void SplitUpwards(const Path& path, End end);
  bool SplitChild(uint64_t parent, size_t index, End end);

  void Remove(const Path& path);
  void Cut(uint64_t first, uint64_t end, bool detach);
  void CutBelow(uint64_t number, uint64_t first, uint64_t end, bool detach);
  void MergeIfSmall(uint64_t parent, size_t index);
  bool MergeWithNext(uint64_t parent, size_t index);
  void ShrinkRoot();

  engine::Txn* txn_;
};

}  // namespace metastore::types
