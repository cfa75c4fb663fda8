// Sorts a window of an array. SORT and GEOSEARCH store the order of equal items, so that order is
// fixed and std::partial_sort cannot be used. It is the order that results from the pivot sample
// and split-end partition of Bentley and McIlroy, "Engineering a Sort Function", 1993.
//
// Each round labels the items as less than, equal to or greater than the pivot, and then derives
// that permutation from the labels alone.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <span>
#include <utility>
#include <vector>

namespace metastore {
namespace partial_sort_internal {

template <class T, class Compare>
class WindowSorter {
 public:
  WindowSorter(std::span<T> window, const Compare& compare) : window_(window), compare_(compare) {}

  // `rounds` bounds the recursion, so that no input takes quadratic time.
  void Sort(std::span<T> part, size_t rounds) {
    if (part.size() < 2 || part.end() <= window_.begin() || part.begin() >= window_.end()) return;
    if (part.size() < kMinPartitionItems || rounds == 0) return StableSort(part);
    std::swap(part.front(), Pivot(part));
    LabelAgainstFront(part);
    const size_t split = ExchangeMisplaced(part);
    const size_t less = MoveTiesToEnd(part.begin(), labels_.begin(), split);
    const size_t greater = MoveTiesToEnd(part.rbegin(), labels_.rbegin(), part.size() - split);
    Sort(part.first(less), rounds - 1);
    Sort(part.last(greater), rounds - 1);
  }

 private:
  enum class Label : int8_t { kLess = -1, kEqual = 0, kGreater = 1 };
  static constexpr size_t kMinPartitionItems = 7;
  static constexpr size_t kMaxItemsForThreeSamples = 40;

  bool Less(const T& a, const T& b) const { return compare_(a, b) < 0; }

  void StableSort(std::span<T> part) const {
    const auto less = [this](const T& a, const T& b) { return Less(a, b); };
    if (part.size() >= kMinPartitionItems) return std::stable_sort(part.begin(), part.end(), less);
    // Small parts are too frequent for the buffer that std::stable_sort allocates.
    for (auto next = part.begin() + 1; next != part.end(); ++next) {
      std::rotate(std::upper_bound(part.begin(), next, *next, less), next, next + 1);
    }
  }

  T& Median(T& a, T& b, T& c) const {
    const bool rising = Less(a, b);
    if (rising ? Less(b, c) : Less(c, b)) return b;
    return Less(a, c) == rising ? c : a;
  }

  T& Pivot(std::span<T> part) const {
    const size_t size = part.size();
    if (size == kMinPartitionItems) return part[size / 2];
    const size_t reach = size > kMaxItemsForThreeSamples ? size / 8 : 0;
    const auto sample = [&](size_t at) -> T& {
      return reach == 0 ? part[at] : Median(part[at - reach], part[at], part[at + reach]);
    };
    return Median(sample(reach), sample(size / 2), sample(size - 1 - reach));
  }

  void LabelAgainstFront(std::span<T> part) {
    labels_.assign(part.size(), Label::kEqual);
    std::transform(part.begin() + 1, part.end(), labels_.begin() + 1, [&](const T& item) {
      const int order = compare_(item, part.front());
      return static_cast<Label>((order > 0) - (order < 0));
    });
  }

  // Exchanges the nth greater item from the front with the nth lesser item from the back. Returns a
  // position with no greater item before it and no lesser item from it on.
  size_t ExchangeMisplaced(std::span<T> part) {
    const auto begin = labels_.begin();
    auto lesser = labels_.rbegin();
    for (auto greater = begin;;) {
      greater = std::find(greater, labels_.end(), Label::kGreater);
      lesser = std::find(lesser, std::reverse_iterator(greater), Label::kLess);
      if (lesser.base() == greater) return static_cast<size_t>(greater - begin);
      std::swap(part[greater - begin], part[lesser.base() - 1 - begin]);
      std::iter_swap(greater, lesser);
    }
  }

  // Reorders one side of the split, seen from its outer end. Returns the number of other items.
  static size_t MoveTiesToEnd(auto items, auto labels, size_t size) {
    size_t ties = 0;
    for (size_t i = 0; i < size; ++i) {
      if (labels[i] == Label::kEqual) std::swap(items[ties++], items[i]);
    }
    const size_t moved = std::min(ties, size - ties);
    std::swap_ranges(items, items + moved, items + (size - moved));
    return size - ties;
  }

  const std::span<T> window_;
  const Compare& compare_;
  std::vector<Label> labels_;
};

}  // namespace partial_sort_internal

// Gives the positions from `first` to `last` the items that a full sort would put there. `compare`
// returns a number below, at or above 0. Requires first <= last < items.size().
template <class T, class Compare>
void PartialSort(std::span<T> items, size_t first, size_t last, const Compare& compare) {
  constexpr size_t kSpareRounds = 14;
  partial_sort_internal::WindowSorter<T, Compare>(items.subspan(first, last - first + 1), compare)
      .Sort(items, kSpareRounds + 2 * std::bit_width(items.size()));
}

}  // namespace metastore
