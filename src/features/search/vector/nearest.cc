#include "features/search/vector/nearest.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

// With fewer candidates, the graph misses too many neighbours.
constexpr uint64_t kMinCandidates = 128;
// A scan passes about so many rows in the time that the graph needs for each candidate.
constexpr double kRowsPerCandidate = 32;
constexpr size_t kRowsPerPace = 64;

// Calls visit(row) for the allowed rows from `first` on.
template <class Visit>
void ScanCodes(const Codes& codes, size_t first, const Bitmap& allowed, const Pace& pace,
               Visit visit) {
  constexpr size_t kRowsAhead = 4;
  for (size_t row = first; row < codes.size();) {
    uint64_t steps = 1;
    for (const size_t end = std::min(row + kRowsPerPace, codes.size()); row < end; ++row) {
      const size_t ahead = row + kRowsAhead;
      if (ahead < codes.size() && allowed[codes.SlotOf(ahead)]) codes.Prefetch(ahead);
      if (!allowed[codes.SlotOf(row)]) continue;
      visit(row);
      steps += StepsPerCode(codes);
    }
    pace(steps);
  }
}

struct Listed {
  bool operator<(const Listed& other) const { return gap.bound < other.gap.bound; }

  Codes::Gap gap;
  uint32_t slot;
};

// The `count` rows with the least bounds, in their order.
std::vector<Listed> Shortlist(const VectorIndex& index, const char* query, const Bitmap& allowed,
                              size_t count, bool uses_graph, const Pace& pace) {
  const Codes& codes = index.codes;
  std::vector<Listed> list;
  list.reserve(count + 1);
  const auto offer = [&](size_t row) {
    const Listed listed = {codes.Between(query, codes[row]), codes.SlotOf(row)};
    if (list.size() == count && !(listed < list.front())) return;
    list.push_back(listed);
    std::push_heap(list.begin(), list.end());
    if (list.size() <= count) return;
    std::pop_heap(list.begin(), list.end());
    list.pop_back();
  };
  if (uses_graph)
    std::ranges::for_each(index.graph.Search(codes, query, allowed, count, pace), offer);
  ScanCodes(codes, uses_graph ? index.graph.linked() : 0, allowed, pace, offer);
  for (auto end = list.end(); end != list.begin(); --end) {
    pace(4);
    std::pop_heap(list.begin(), end);
  }
  return list;
}

}  // namespace

Bitmap SlotsWithin(const Codes& codes, const Vector& query, double radius, const Bitmap& allowed,
                   const Pace& pace) {
  Bitmap within = allowed.None();
  if (codes.size() == 0) return within;
  const std::string code = codes.Encode(query);
  ScanCodes(codes, 0, allowed, pace, [&](size_t row) {
    if (codes.Between(code.data(), codes[row]).bound <= radius) within.Set(codes.SlotOf(row));
  });
  return within;
}

void FindNearest(const VectorIndex& index, const Bitmap& allowed, const NearestRequest& request,
                 const Pace& pace) {
  const auto slots = static_cast<double>(allowed.Count());
  if (index.codes.size() == 0 || slots == 0) return;
  const std::string code = index.codes.Encode(request.query);
  Bitmap examined = allowed.None();
  const double wanted = static_cast<double>(std::max({kMinCandidates, request.ef, 4 * request.k}));
  const double first_count = wanted / std::clamp(2 * request.selectivity, 1e-3, 1.0);
  // The list grows until the k nearest are well within it.
  for (auto count = static_cast<size_t>(std::min(first_count, slots + 1));; count *= 4) {
    count = std::min(count, static_cast<size_t>(slots) + 1);
    // The graph must also pass through the rows that are not allowed.
    const double detour = static_cast<double>(index.codes.size()) / slots;
    const bool uses_graph =
        index.graph.linked() > 0 &&
        static_cast<double>(count) * kRowsPerCandidate * std::max(detour, 1.0) < slots;
    MemoryBudget::Hold(count * sizeof(Listed));
    const std::vector<Listed> list =
        Shortlist(index, code.data(), allowed, count, uses_graph, pace);
    auto next = list.begin();
    for (; next != list.end() && next->gap.bound <= request.limit(); ++next) {
      if (!examined.TestAndSet(next->slot)) request.examine(next->slot);
    }
    const auto is_near = [limit = request.limit()](const Listed& each) {
      return each.gap.estimate <= limit;
    };
    const bool has_stopped = next != list.end();
    // Copies of one vector crowd out the candidates that would lead the search further.
    size_t distinct = 0;
    for (size_t i = 0; i < list.size(); ++i) {
      distinct += i == 0 || list[i].gap.estimate != list[i - 1].gap.estimate ? 1 : 0;
    }
    if (uses_graph && 2 * static_cast<double>(distinct) < first_count) continue;
    if (uses_graph
            ? has_stopped && 2 * static_cast<size_t>(std::ranges::count_if(list, is_near)) <= count
            : has_stopped || list.size() < count) {
      return;
    }
  }
}

}  // namespace metastore::search
