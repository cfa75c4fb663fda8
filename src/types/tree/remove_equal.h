// LREM on a tree without keys, in bounded memory.
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/core/txn.h"

namespace metastore::types {

// Removes the first `limit` rows with this value, or the last ones if `reverse`, and returns their
// number. If there are too many to edit in place, the other rows are streamed into a new tree and
// *collection becomes its id. The caller then disposes of the old one.
uint64_t RemoveEqual(engine::Txn& txn, uint64_t* collection, std::string_view value, uint64_t limit,
                     bool reverse);

}  // namespace metastore::types
