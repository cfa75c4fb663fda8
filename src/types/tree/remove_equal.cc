#include "types/tree/remove_equal.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {
namespace {

// Constants of the state machine. A run is a range of adjacent matches.
constexpr size_t kMinRunsToRebuild = 8;
constexpr size_t kMaxRunsInPlace = 16384;
// Upper bounds on what erasing a run, and each row of it, charges to the budget.
constexpr uint64_t kRunBytes = 8 << 10;
constexpr uint64_t kRowBytes = 512;
constexpr size_t kBatchBytes = 1 << 20;

// Writes a tree from left to right, holding one page per level.
class TreeBuilder {
 public:
  TreeBuilder(engine::Txn* txn, uint64_t collection) : txn_(txn), collection_(collection) {}

  void Append(std::string_view value) {
    if (value.size() <= kMaxInlineValueBytes) return Add(0, {{}, value}, 1);
    const ExternalValue external{++allocated_, value.size()};
    Write(external.number, std::string(value));
    Add(0, {{}, external.Encode(), true}, 1);
  }

  void Finish() {
    for (size_t level = 0; level + 1 < open_.size(); ++level) Close(level);
    WritePage(0, open_.size() - 1, allocated_);
    txn_->PutEarly(collection_, batch_);
  }

 private:
  struct OpenPage {
    std::string entries;
    uint64_t rows = 0;
  };

  void Add(size_t level, const engine::Page::Entry& entry, uint64_t rows) {
    constexpr size_t kSizesBytes = 3;
    if (level == open_.size()) open_.emplace_back();
    const size_t bytes = open_[level].entries.size() + kSizesBytes + entry.value.size();
    if (bytes > (level == 0 ? kMaxLeafBytes : kMaxBranchBytes)) Close(level);
    entry.AppendTo(&open_[level].entries);
    open_[level].rows += rows;
  }

  void Close(size_t level) {
    const uint64_t number = ++allocated_;
    WritePage(number, level, 0);
    const uint64_t rows = std::exchange(open_[level], {}).rows;
    Add(level + 1, {{}, EncodeChild(number, rows)}, rows);
  }

  void WritePage(uint64_t number, size_t level, uint64_t allocated) {
    engine::Page page;
    CHECK(page.Apply({engine::PageEdit::kCreate, level, allocated, open_[level].entries}));
    std::string encoded;
    page.AppendTo(&encoded);
    Write(number, std::move(encoded));
  }

  void Write(uint64_t number, std::string value) {
    batch_bytes_ += value.size();
    batch_.emplace_back(engine::PageId{collection_, number}.Key(), std::move(value));
    if (batch_bytes_ < kBatchBytes) return;
    txn_->PutEarly(collection_, std::exchange(batch_, {}));
    batch_bytes_ = 0;
  }

  engine::Txn* const txn_;
  const uint64_t collection_;
  std::vector<OpenPage> open_;  // by level
  uint64_t allocated_ = 0;
  engine::RowBatch batch_;
  size_t batch_bytes_ = 0;
};

struct Run {
  uint64_t first, end;
};

struct Matches {
  uint64_t count = 0;
  Run span{UINT64_MAX, 0};
  std::vector<Run> runs;  // incomplete if there are more than kMaxRunsInPlace

  void Add(uint64_t rank) {
    ++count;
    span = {std::min(span.first, rank), std::max(span.end, rank + 1)};
    if (!runs.empty() && runs.back().end == rank) {
      ++runs.back().end;
    } else if (!runs.empty() && runs.back().first == rank + 1) {
      --runs.back().first;
    } else if (runs.size() <= kMaxRunsInPlace) {
      runs.push_back({rank, rank + 1});
    }
  }

  bool FitInPlace() const {
    if (runs.size() < kMinRunsToRebuild) return true;
    const uint64_t rows = std::min(count, runs.size() * kMaxErasedAtOnce);
    return runs.size() <= kMaxRunsInPlace &&
           MemoryBudget::Fits(runs.size() * kRunBytes + rows * kRowBytes);
  }
};

}  // namespace

uint64_t RemoveEqual(engine::Txn& txn, uint64_t* collection, std::string_view value, uint64_t limit,
                     bool reverse) {
  const auto is_equal = [value](const TreeCursor& it) {
    return it.value_size() == value.size() && it.value() == value;
  };
  WritableTree tree(txn, *collection, TreeKind::kElements);
  Matches matches;
  for (TreeCursor it = tree.At(reverse ? tree.size() - 1 : 0); it.Valid() && matches.count < limit;
       reverse ? it.Prev() : it.Next()) {
    if (is_equal(it)) matches.Add(it.rank());
  }
  if (matches.FitInPlace()) {
    // From the tail, so that the remaining ranks stay valid.
    if (!reverse) std::reverse(matches.runs.begin(), matches.runs.end());
    for (const Run& run : matches.runs) tree.EraseRanks(run.first, run.end);
    return matches.count;
  }
  *collection = txn.NewVersion();
  TreeBuilder builder(&txn, *collection);
  for (TreeCursor it = tree.At(0); it.Valid(); it.Next()) {
    if (it.rank() < matches.span.first || it.rank() >= matches.span.end || !is_equal(it)) {
      builder.Append(it.value());
    }
  }
  builder.Finish();
  return matches.count;
}

}  // namespace metastore::types
