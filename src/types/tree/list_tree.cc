#include "types/tree/list_tree.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace metastore::types {
namespace {

// Constants of the state machine.
constexpr uint64_t kMaxErasedByRemove = 512;  // rows; a filter hides the rest
constexpr size_t kMaxFilters = 32;            // beyond it, the command sweeps within its budget
constexpr uint64_t kSweepBytes = 1 << 20;     // read by one step of the sweep
constexpr uint64_t kBytesPerVisit = 16;
constexpr uint64_t kBytesPerErase = 256;

bool Equals(const TreeCursor& row, std::string_view value) {
  return row.value_size() == value.size() && row.value() == value;
}

uint64_t WeightOf(const TreeCursor& row) {
  return engine::Page::kRowWeight + row.key().size() + row.value_size();
}

}  // namespace

ListTree::ListTree(const engine::View& view, uint64_t collection, uint64_t size,
                   bool may_have_filters)
    : collection_(collection), size_(size), rows_(view, collection, TreeKind::kElements) {
  CHECK_MSG(!may_have_filters || LoadFilters(view), "the filters of a list are damaged");
}

bool ListTree::LoadFilters(const engine::View& view) {
  std::string encoded;
  if (!Tree(view, collection_, TreeKind::kFilters).Get({}, &encoded)) return true;
  std::string_view rest = encoded;
  if (!TakeVarint(&rest, &hidden_weight_)) return false;
  for (std::string_view value; !rest.empty();) {
    Filter& filter = filters_.emplace_back();
    if (!TakeVarint(&rest, &filter.first) || !TakeVarint(&rest, &filter.end) ||
        !TakeBytes(&rest, &value) || filter.first >= filter.end || filter.end > rows_.size()) {
      return false;
    }
    filter.value = value;
  }
  return has_filters();
}

bool ListTree::Hides(const TreeCursor& row) const {
  return std::ranges::any_of(filters_, [&](const Filter& filter) {
    return filter.first <= row.rank() && row.rank() < filter.end && Equals(row, filter.value);
  });
}

std::pair<uint64_t, uint64_t> ListTree::FilteredRanks() const {
  uint64_t first = UINT64_MAX, end = 0;
  for (const Filter& filter : filters_) {
    first = std::min(first, filter.first);
    end = std::max(end, filter.end);
  }
  return {first, end};
}

uint64_t ListTree::HiddenWeightBefore(uint64_t rank) const {
  const auto [first, end] = FilteredRanks();
  rank = std::clamp(rank, first, end);
  const bool from_back = end - rank < rank - first;
  uint64_t weight = 0;
  for (TreeCursor row = rows_.At(from_back ? rank : first); row.rank() < (from_back ? end : rank);
       row.Next()) {
    if (Hides(row)) weight += WeightOf(row);
  }
  return from_back ? hidden_weight_ - weight : weight;
}

// An index counts visible rows, and a rank counts all rows. Every hidden row lies within
// FilteredRanks, so before that range the two are equal, and after it they differ by the number of
// hidden rows. Within it, visible rows are counted from the nearer end.
uint64_t ListTree::ScanFor(uint64_t index) const {
  CHECK_LE(index, size_);
  const auto [first, end] = FilteredRanks();
  const uint64_t hidden = rows_.size() - size_;
  if (index < first) return index;
  if (index + hidden >= end) return index + hidden;
  const uint64_t before = index - first, after = end - hidden - 1 - index;
  const bool reverse = after < before;
  TreeCursor row = rows_.At(reverse ? end - 1 : first);
  for (uint64_t steps = std::min(before, after) + (Hides(row) ? 1 : 0); steps > 0; --steps) {
    Step(&row, reverse);
  }
  CHECK_MSG(row.Valid(), "a row of a list is missing");
  return row.rank();
}

Status ListTree::Check(const engine::View& view, uint64_t collection, uint64_t size,
                       bool may_have_filters) {
  ListTree list(view, collection, size, false);
  const bool queued = Tree(view, kDetachedId, TreeKind::kElements)
                          .Get(RootOf(collection, TreeKind::kFilters).Key(), nullptr);
  if (!list.LoadFilters(view) || (list.has_filters() && !(may_have_filters && queued))) {
    return Status::Corruption("filters that are damaged or not registered");
  }
  uint64_t visible = list.rows_.size();
  for (TreeCursor row = list.rows_.At(0); list.has_filters() && row.Valid(); row.Next()) {
    if (!list.Hides(row)) continue;
    --visible;
    list.hidden_weight_ -= WeightOf(row);
  }
  if (list.hidden_weight_ != 0) return Status::Corruption("filters with a wrong weight");
  if (visible == size) return Status::Ok();
  return Status::Corruption(std::to_string(visible) + " rows, and its record says " +
                            std::to_string(size));
}

void WritableListTree::Insert(uint64_t index, std::string_view value) {
  const uint64_t rank = index == 0 ? 0 : RankOf(index);
  tree().InsertAt(rank, value);
  ++size_;
  for (size_t i = filters_.size(); i-- > 0;) {
    Filter& filter = filters_[i];
    if (rank >= filter.end) continue;
    ++filter.end;
    if (rank <= filter.first) {
      ++filter.first;
    } else if (filter.value == value) {
      // The new row must stay visible.
      filters_.push_back({rank + 1, std::exchange(filter.end, rank), filter.value});
    }
  }
  StoreFilters();
}

void WritableListTree::Set(uint64_t index, std::string_view value) {
  if (!has_filters()) return tree().SetAt(index, value);
  const uint64_t rank = RankOf(index);
  EraseRanks(rank, rank + 1);
  --size_;
  Insert(index, value);
}

std::string WritableListTree::Pop(bool front) {
  std::string value;
  if (has_filters()) {
    value = At(front ? 0 : size_ - 1).value();
    Trim(front ? 1 : 0, size_ - 1);
  } else {
    --size_;
    tree().TakeAt(front ? 0 : size_, nullptr, &value);
  }
  return value;
}

void WritableListTree::Trim(uint64_t start, uint64_t count) {
  const uint64_t first = RankOf(start);
  const uint64_t end = count == 0 ? first : RankOf(start + count - 1) + 1;
  if (has_filters()) hidden_weight_ = HiddenWeightBefore(end) - HiddenWeightBefore(first);
  EraseRanks(end, has_filters() ? rows_.size() : size_);
  EraseRanks(0, first);
  size_ = count;
  StoreFilters();
}

// The first kMaxErasedByRemove matches are erased at once. The scan only counts the others, and one
// filter from the lowest to the highest of their ranks hides them. That is exact, because the scan
// passes over no visible match.
uint64_t WritableListTree::Remove(std::string_view value, uint64_t limit, bool reverse) {
  uint64_t removed = 0, first = UINT64_MAX, end = 0;
  TreeCursor row = rows_.At(reverse ? rows_.size() - 1 : 0);
  while (removed < limit && row.Valid()) {
    if (Equals(row, value) && !Hides(row)) {
      const uint64_t rank = row.rank();
      if (++removed <= kMaxErasedByRemove) {
        EraseRanks(rank, rank + 1);
        if (removed < limit) row = rows_.At(reverse ? rank - 1 : rank);
        continue;
      }
      hidden_weight_ += WeightOf(row);
      first = std::min(first, rank);
      end = std::max(end, rank + 1);
    }
    if (reverse) {
      row.Prev();
    } else {
      row.Next();
    }
  }
  if (first < end) {
    // Repeated LREMs with a count extend one filter, since all equal rows up to here are removed.
    std::erase_if(filters_, [&](const Filter& old) {
      if (old.value != value || (reverse ? old.end < first : old.first > end)) return false;
      first = std::min(first, old.first);
      end = std::max(end, old.end);
      return true;
    });
    filters_.push_back({first, end, std::string(value)});
  }
  size_ -= removed;
  if (removed > 0) StoreFilters();
  return removed;
}

void WritableListTree::Sweep(engine::Txn& txn, uint64_t collection) {
  WritableListTree list(txn, collection, /*size=*/0, true);
  if (list.has_filters()) list.SweepFirstFilter();
  list.StoreFilters();
}

void WritableListTree::EraseRanks(uint64_t first, uint64_t end) {
  if (end == first + 1) {
    tree().TakeAt(first, nullptr, nullptr);
  } else {
    tree().EraseRanks(first, end);
  }
  for (Filter& filter : filters_) {
    filter.first -= std::clamp(filter.first, first, end) - first;
    filter.end -= std::clamp(filter.end, first, end) - first;
  }
}

// Alternately skips a run of rows that differ from the filter's value, and erases a run of equal
// ones. The filter's start moves along, so it still covers all that it has to hide when kSweepBytes
// ends the step.
void WritableListTree::SweepFirstFilter() {
  Filter& filter = filters_.front();
  TreeCursor row = rows_.At(filter.first);
  uint64_t bytes = 0;
  const auto skip = [&](bool equal) {
    while (row.rank() < filter.end && bytes < kSweepBytes && Equals(row, filter.value) == equal) {
      bytes += kBytesPerVisit + row.value_size();
      if (equal) hidden_weight_ -= WeightOf(row);
      row.Next();
    }
    return row.rank();
  };
  for (; filter.first < filter.end && bytes < kSweepBytes; bytes += kBytesPerErase) {
    filter.first = skip(false);
    EraseRanks(filter.first, skip(true));
    row = rows_.At(filter.first);
  }
}

void WritableListTree::StoreFilters() {
  if (!stored_ && !has_filters()) return;
  for (;; SweepFirstFilter()) {
    std::erase_if(filters_, [](const Filter& filter) { return filter.first == filter.end; });
    if (filters_.size() <= kMaxFilters) break;
  }
  std::string encoded;
  PutVarint(&encoded, hidden_weight_);
  for (const Filter& filter : filters_) {
    PutVarint(&encoded, filter.first);
    PutVarint(&encoded, filter.end);
    PutBytes(&encoded, filter.value);
  }
  WritableTree filters(*txn_, collection_, TreeKind::kFilters);
  stored_ = has_filters();
  if (stored_) {
    filters.Put({}, encoded);
  } else {
    filters.Erase({});
  }
  if (stored_) filters.Detach(RootOf(collection_, TreeKind::kFilters).number);
}

}  // namespace metastore::types
