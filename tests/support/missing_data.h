// Dry runs on a state of which a random part seems not to be in memory. The state then contradicts
// itself in every way that it can on a slow disk, and no code may crash on that.
#pragma once

#include <cstdint>

#include "engine/core/view.h"
#include "raft/types.h"

namespace metastore::test {

// Runs the entry several times, with a different share of the records, rows and pages missing.
void RunDryWithMissingData(const engine::View& view, const raft::Entry& entry, uint64_t seed);

}  // namespace metastore::test
