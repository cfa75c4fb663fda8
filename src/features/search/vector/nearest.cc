#include "features/search/vector/nearest.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

// With fewer candidates, the graph misses too many neighbours.
constexpr uint64_t kMinCandidates = 128;
// The graph visits about so many rows for each candidate, and a scan passes so many for each visit.
constexpr double kVisitsPerCandidate = 12;
constexpr double kRowsPerVisit = 2.5;
// For IsHuddled. The width is a share of the squared distance from the query.
constexpr size_t kMinClusters = 16;
constexpr double kClusterWidth = 0.25;

// Calls visit(row, slot) for the allowed slots from `first` on.
template <class Visit>
void ScanCodes(const Codes& codes, size_t first, const Bitmap& allowed, const Pace& pace,
               Visit visit) {
  const size_t ahead = std::clamp<size_t>(3072 / codes.width(), 4, 32);
  std::array<std::pair<uint32_t, uint32_t>, 256> batch;
  size_t size = 0;
  const auto flush = [&] {
    for (size_t i = 0; i < size + ahead; ++i) {
      if (i < size) codes.Prefetch(batch[i].first);
      if (i >= ahead) visit(batch[i - ahead].first, batch[i - ahead].second);
    }
    pace(1 + std::exchange(size, 0) * StepsPerCode(codes));
  };
  const auto gather = [&](size_t slot) {
    batch[size] = {codes.RowOf(slot), static_cast<uint32_t>(slot)};
    if (batch[size].first != kNoRow) ++size;
    if (size == batch.size()) flush();
  };
  allowed.ForEach(gather, first, codes.end_slot());
  flush();
}

struct Listed {
  bool operator<(const Listed& other) const { return gap.bound < other.gap.bound; }

  Codes::Gap gap;
  uint32_t slot;
};

// Of the rows that the graph has found and those of the slots from `first` on, the `count` with the
// least bounds, in their order.
std::vector<Listed> Shortlist(const Codes& codes, const Codes::Query& query,
                              const std::vector<uint32_t>& found, size_t first,
                              const Bitmap& allowed, size_t count, const Pace& pace) {
  std::vector<Listed> list;
  list.reserve(count + 1);
  const auto offer = [&](uint32_t row, uint32_t slot) {
    const Listed listed = {codes.Between(query, row), slot};
    if (list.size() == count && !(listed < list.front())) return;
    list.push_back(listed);
    std::push_heap(list.begin(), list.end());
    if (list.size() <= count) return;
    std::pop_heap(list.begin(), list.end());
    list.pop_back();
  };
  for (const uint32_t row : found) offer(row, codes.SlotOf(row));
  ScanCodes(codes, first, allowed, pace, offer);
  for (auto end = list.end(); end != list.begin(); --end) {
    pace(4);
    std::pop_heap(list.begin(), end);
  }
  return list;
}

// Whether a list from the graph has the nearest well within it. Copies of one vector do not count,
// since they crowd out the candidates that would lead the search further.
bool IsConvincing(const std::vector<Listed>& list, size_t first_count, double limit) {
  size_t distinct = 0, near = 0;
  for (size_t i = 0; i < list.size(); ++i) {
    distinct += i == 0 || list[i].gap.estimate != list[i - 1].gap.estimate ? 1 : 0;
    near += list[i].gap.estimate <= limit ? 1 : 0;
  }
  return 2 * distinct >= first_count && 2 * near <= list.size();
}

// Whether the list lies in a few clusters that are small beside their distance from the query. The
// graph has few links between those, so a nearer one may have stayed unseen.
bool IsHuddled(const Codes& codes, const Codes::Query& query, const std::vector<Listed>& list,
               const Pace& pace) {
  if (!query.is_centred) return false;
  std::vector<const char*> clusters;
  for (const Listed& each : list) {
    const char* const code = codes[codes.RowOf(each.slot)];
    const double width = kClusterWidth * codes.SquaredGap(query.code.data(), code);
    const auto holds = [&](const char* first) { return codes.SquaredGap(first, code) < width; };
    pace((1 + clusters.size()) * StepsPerCode(codes));
    if (std::ranges::none_of(clusters, holds)) clusters.push_back(code);
    if (clusters.size() == kMinClusters) return false;
  }
  return true;
}

size_t FirstCount(const NearestRequest& request) {
  const double wanted = static_cast<double>(std::max({kMinCandidates, request.ef, 4 * request.k}));
  return static_cast<size_t>(wanted / std::clamp(2 * request.selectivity, 1e-3, 1.0));
}

// The graph must also pass through the rows that are not allowed.
double ExpectedVisits(const VectorIndex& index, uint64_t slots, size_t count) {
  if (index.graph.linked() == 0) return INFINITY;
  const double detour = static_cast<double>(index.codes.size()) / static_cast<double>(slots + 1);
  return static_cast<double>(count) * kVisitsPerCandidate * std::max(detour, 1.0);
}

}  // namespace

double ScanNs(const Codes& codes, uint64_t slots) {
  return static_cast<double>(slots) * (25 + codes.spec().dimensions / 8.0);
}

double NearestNs(const VectorIndex& index, uint64_t slots, const NearestRequest& request) {
  const double rows = ExpectedVisits(index, slots, FirstCount(request)) * kRowsPerVisit;
  const double examined = static_cast<double>(request.k) / std::max(request.selectivity, 1e-9);
  const auto all = static_cast<double>(slots);
  return ScanNs(index.codes, 1) * std::min(rows, all) + kSlotReadNs * std::min(examined, all);
}

Bitmap SlotsWithin(const Codes& codes, const Vector& query, double radius, const Bitmap& allowed,
                   const Pace& pace) {
  Bitmap within = allowed.None();
  if (codes.size() == 0) return within;
  const Codes::Query code = codes.Encode(query);
  ScanCodes(codes, 0, allowed, pace, [&](uint32_t row, uint32_t slot) {
    if (codes.Between(code, row).bound <= radius) within.Set(slot);
  });
  return within;
}

// Each round makes a list of the nearest codes and examines it in order. The list grows until the k
// nearest are well within it. All searches of the graph together may cost as much as one scan,
// which then takes their place. That happens if the allowed rows are far from the query.
bool FindNearest(const VectorIndex& index, Bitmap* allowed, const NearestRequest& request,
                 const Pace& pace) {
  const Codes& codes = index.codes;
  const uint64_t slots = allowed->Count();
  if (codes.size() == 0 || slots == 0) return true;
  const Codes::Query query = codes.Encode(request.query);
  const Bitmap all = *allowed;
  const size_t first_count = FirstCount(request);
  auto visits_left =
      static_cast<int64_t>(request.may_use_graph ? static_cast<double>(slots) / kRowsPerVisit : 0);
  double left_ns = request.budget_ns;
  for (size_t count = first_count;; count *= 4) {
    count = std::min<size_t>(count, slots + 1);
    const double visits = ExpectedVisits(index, slots, count);
    const bool tries_graph = visits < static_cast<double>(visits_left);
    left_ns -= tries_graph ? ScanNs(codes, 1) * visits * kRowsPerVisit : ScanNs(codes, slots);
    if (left_ns < 0) return false;
    MemoryBudget::Hold(count * sizeof(Listed));
    const std::optional<std::vector<uint32_t>> found =
        tries_graph ? index.graph.Search(codes, query, all, count, &visits_left, pace)
                    : std::nullopt;
    const std::vector<Listed> list =
        Shortlist(codes, query, found.value_or(std::vector<uint32_t>()),
                  found ? index.graph.linked() : 0, all, count, pace);
    auto next = list.begin();
    for (; next != list.end() && next->gap.bound <= request.limit(); ++next) {
      if (!(*allowed)[next->slot]) continue;
      if ((left_ns -= kSlotReadNs) < 0) return false;
      allowed->Clear(next->slot);
      request.examine(next->slot);
    }
    const bool has_stopped = next != list.end();
    if (found ? has_stopped && IsConvincing(list, first_count, request.limit()) &&
                    !IsHuddled(codes, query, list, pace)
              : has_stopped || list.size() < count) {
      return true;
    }
  }
}

}  // namespace metastore::search
