// Chooses the documents whose exact distance a vector query must compute.
#pragma once

#include <cmath>
#include <cstdint>
#include <functional>

#include "features/search/vector/graph.h"

namespace metastore::search {

struct VectorIndex {
  // The slots that the graph has yet to get.
  size_t CountUnlinked() const {
    const bool has_graph = codes.spec().is_hnsw && codes.size() >= Graph::kMinRows;
    return has_graph ? codes.end_slot() - graph.linked() : 0;
  }

  Codes codes;
  Graph graph = {};  // stays empty for FLAT
};

// The allowed slots whose vector may be within the radius.
Bitmap SlotsWithin(const Codes& codes, const Vector& query, double radius, const Bitmap& allowed,
                   const Pace& pace);

struct NearestRequest {
  const Vector& query;
  uint64_t k;
  uint64_t ef;
  // An estimate of the share of the allowed slots that `examine` will accept.
  double selectivity;
  // Computes the slot's exact distance, and keeps the document if it matches and is near enough.
  std::function<void(uint32_t slot)> examine;
  // The distance beyond which no document can be kept any more.
  std::function<double()> limit;
  bool may_use_graph = true;
  double budget_ns = INFINITY;
};

// The costs by which a query chooses its plan. They are nanoseconds on a typical machine, but only
// their ratios matter. The first is that of finding a slot's key and row.
inline constexpr double kSlotReadNs = 4000;
double ScanNs(const Codes& codes, uint64_t slots);
// What FindNearest is expected to take.
double NearestNs(const VectorIndex& index, uint64_t slots, const NearestRequest& request);

// Examines allowed slots from the nearest on, until no other can be among the k nearest, and
// removes them from `allowed`. It is exact unless it uses the graph, which it does where that is
// faster than a scan. Returns false if it has stopped at its budget instead.
bool FindNearest(const VectorIndex& index, Bitmap* allowed, const NearestRequest& request,
                 const Pace& pace);

}  // namespace metastore::search
