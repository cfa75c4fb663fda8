// Chooses the documents whose exact distance a vector query must compute.
#pragma once

#include <cstdint>
#include <functional>

#include "features/search/vector/graph.h"

namespace metastore::search {

struct VectorIndex {
  // The rows that the graph has yet to get.
  size_t CountUnlinked() const {
    return codes.spec().is_hnsw && codes.size() >= Graph::kMinRows ? codes.size() - graph.linked()
                                                                   : 0;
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
  // The distance of the k-th document that has been kept, or infinity.
  std::function<double()> limit;
};

// Examines allowed slots from the nearest on, until no other can be among the k nearest. It is
// exact unless it uses the graph, which it does where that is faster than a scan.
void FindNearest(const VectorIndex& index, const Bitmap& allowed, const NearestRequest& request,
                 const Pace& pace);

}  // namespace metastore::search
