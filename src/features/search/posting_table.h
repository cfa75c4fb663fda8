// PostingTable: evaluates a condition for all documents of an index from postings alone, which
// costs a fortieth of reading them. A hash table notes, for each key, the operands that list it.
//
// An operand that holds for most documents is noted by the postings of its other terms. The keys
// that have expired are one more operand. Keys are told apart by 96 bits of their hash. If they do
// not fit into the table, each pass over the postings takes a share of them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "features/search/derived/bitmap.h"
#include "features/search/derived/rows.h"
#include "features/search/huge_pages.h"
#include "features/search/plan.h"

namespace metastore::search {

// Reading and testing a document costs as much as so many postings.
inline constexpr uint64_t kPostingsPerDocument = 40;

class PostingTable {
 public:
  // All must outlive it. `due` is IndexTrees::CountDue.
  PostingTable(const engine::View& view, const IndexTrees& trees, const Plan& plan, uint64_t due);

  // In postings; huge if the condition has too many operands.
  uint64_t cost() const { return cost_; }

  // Counts the stored documents that match and are not gone. It passes the due keys that may have
  // lost only some fields to `on_due`. None if that or `step` returns false.
  std::optional<uint64_t> Count(const std::function<bool()>& step,
                                const std::function<bool(std::string_view)>& on_due);
  // Whether Count has left all keys in the table, so that Matches can answer for each document.
  bool is_whole() const { return passes_ == 1; }
  bool Matches(std::string_view key) const { return Holds(OperandsOf(KeyDigest::Of(key))); }

  // In place of Count: removes the slots whose stored document cannot match. `keys` has a KeyDigest
  // for each slot. Words and vectors count as unknown. False if `step` returns false.
  bool Sift(const Rows& keys, const std::function<bool()>& step, Bitmap* slots);

 private:
  struct Operand {
    const Condition* condition;
    std::vector<RankRange> ranges;
    bool is_inverted = false;
    bool adds_keys = true;  // false: a match is listed by another operand too
    // If it is inverted, the documents that match although they also have other terms.
    std::set<std::string, std::less<>> spared = {};
  };
  struct Cell {
    uint64_t high = 0;
    uint32_t low = 0;
    uint32_t operands = 0;  // one bit each; 0: the cell is free
  };
  class Batch;

  bool CanInvert(uint64_t postings, Operand* operand) const;
  void Allocate();
  bool NoteAll(Batch* batch, const std::function<bool()>& step);
  uint32_t OperandsOf(KeyDigest key) const { return cells_[Find({key.high, key.low})].operands; }
  size_t Find(const Cell& wanted) const;
  bool Holds(uint32_t operands) const;
  bool Note(const Operand& operand, Batch* batch, const std::function<bool()>& step) const;

  const engine::View& view_;
  const IndexTrees& trees_;
  const Plan& plan_;
  const uint64_t due_;
  std::vector<Operand> operands_;  // those that add keys come first
  bool adds_all_ = true;
  uint64_t cost_ = 0;
  uint64_t most_keys_ = 0;
  uint64_t passes_ = 1;
  std::vector<Cell, HugePageAllocator<Cell>> cells_;
  mutable std::vector<uint64_t> verdicts_;  // a cache of Holds
};

}  // namespace metastore::search
