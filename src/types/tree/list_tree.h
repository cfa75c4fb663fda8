// The tree of a paged list, addressed by list index.
//
// Erasing scattered rows edits every leaf, which no memory budget covers. A large LREM therefore
// stores a filter that hides the equal rows of a range, and SweepDetached erases them later. Until
// then an index within that range is found by a scan from the nearer end.
//
//   filters := hidden_weight:varint (first:varint end:varint value:bytes)+    the kFilters row
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {

class ListTree {
 public:
  // `size` counts the visible rows. `may_have_filters` spares other lists a lookup.
  ListTree(const engine::View& view, uint64_t collection, uint64_t size, bool may_have_filters);

  bool has_filters() const { return !filters_.empty(); }
  // The part of the tree's weight (engine/core/page.h) that the filters hide.
  uint64_t hidden_weight() const { return hidden_weight_; }
  TreeCursor At(uint64_t index) const { return rows_.At(RankOf(index)); }
  void Get(uint64_t index, std::string* value) const { value->assign(At(index).value()); }
  // Moves to the next visible row.
  void Step(TreeCursor* cursor, bool reverse) const {
    do {
      if (reverse) {
        cursor->Prev();
      } else {
        cursor->Next();
      }
    } while (has_filters() && cursor->Valid() && Hides(*cursor));
  }

  // For the offline check.
  static Status Check(const engine::View& view, uint64_t collection, uint64_t size,
                      bool may_have_filters);

 protected:
  struct Filter {
    uint64_t first = 0, end = 0;  // ranks
    std::string value;
  };

  // False if they are damaged.
  bool LoadFilters(const engine::View& view);
  bool Hides(const TreeCursor& row) const;
  uint64_t RankOf(uint64_t index) const { return has_filters() ? ScanFor(index) : index; }
  uint64_t ScanFor(uint64_t index) const;
  uint64_t HiddenWeightBefore(uint64_t rank) const;
  // The ranks [first, end) that include all filters.
  std::pair<uint64_t, uint64_t> FilteredRanks() const;

  uint64_t collection_;
  uint64_t size_;
  Tree rows_;
  std::vector<Filter> filters_;
  uint64_t hidden_weight_ = 0;
};

class WritableListTree : public ListTree {
 public:
  WritableListTree(engine::Txn& txn, uint64_t collection, uint64_t size, bool may_have_filters)
      : ListTree(txn, collection, size, may_have_filters), txn_(&txn), stored_(has_filters()) {}

  void Insert(uint64_t index, std::string_view value);
  void Set(uint64_t index, std::string_view value);
  std::string Pop(bool front);
  // Keeps `count` rows from `start` on.
  void Trim(uint64_t start, uint64_t count);
  // Removes the first `limit` equal rows, or the last ones if `reverse`. Returns how many.
  uint64_t Remove(std::string_view value, uint64_t limit, bool reverse);

  // Erases a bounded number of hidden rows. The list stays in the sweep's queue while it has any.
  static void Sweep(engine::Txn& txn, uint64_t collection);

 private:
  WritableTree tree() const { return {*txn_, collection_, TreeKind::kElements}; }
  void EraseRanks(uint64_t first, uint64_t end);
  void SweepFirstFilter();
  void StoreFilters();

  engine::Txn* txn_;
  bool stored_;  // whether the kFilters tree has its row
};

}  // namespace metastore::types
