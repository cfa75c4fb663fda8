// What `metaStore check` verifies about indexes. Each problem is one sentence.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "engine/core/view.h"

namespace metastore::search {

// The ids of the collections that the catalog and the indexes use.
std::vector<uint64_t> CollectionIds(const engine::View& view);
std::vector<std::string> CheckStructure(const engine::View& view);
// Whether the rows are exactly those that the keys call for. The keys and the structure must have
// passed their checks. The View of a stopped node does not know the stored `databases`.
std::vector<std::string> CheckAgainstKeys(const engine::View& view,
                                          const engine::DatabaseMap& databases);

}  // namespace metastore::search
