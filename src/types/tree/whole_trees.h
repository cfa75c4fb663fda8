// Operations on all the pages of a collection, including its detached subtrees.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/txn.h"
#include "types/tree/tree.h"

namespace metastore::types {

using TreeKinds = std::span<const TreeKind>;

void CopyTrees(engine::Txn& txn, uint64_t from, uint64_t to, TreeKinds kinds);

// What CopyTrees copies, for a copy that is built elsewhere. An error ends the walk.
struct TreeVisitor {
  std::function<Status(uint64_t number, const engine::Page& page)> on_page;
  std::function<Status(uint64_t number, std::string_view value)> on_external_value;
};
// Returns the pages that the copy must detach once it is complete.
Result<std::vector<uint64_t>> WalkTrees(const engine::View& view, uint64_t collection,
                                        TreeKinds kinds, const TreeVisitor& visitor);

// Bounded work at any size. Not under a save point.
void DeleteTrees(engine::Txn& txn, uint64_t collection, TreeKinds kinds);

uint64_t CountDetached(const engine::View& view);
// Deletes a bounded number of detached pages. `on_score` sees each deleted row of a kScores tree.
using VisitDetached = std::function<void(uint64_t collection, std::string_view key)>;
void SweepDetached(engine::Txn& txn, const VisitDetached& on_score);
// The same for one row of a sorted set's detached scores, if there is any.
void SweepOneScore(engine::Txn& txn, uint64_t collection, const VisitDetached& on_score);

// For the offline check: verifies counts and levels, key order if `ordered`, and that each stored
// page is reachable exactly once. After that, Tree can read the collection without failing.
Status CheckTrees(const engine::View& view, uint64_t collection, TreeKinds kinds, bool ordered);

}  // namespace metastore::types
