// Derives from a log item the loads that prepare it. It uses only what commands and features
// declare, reads no state, and accepts any item that parses.
#pragma once

#include <cstddef>
#include <vector>

#include "commands/core/command_spec.h"
#include "machine/proposal.h"
#include "replica/prefetch/key_load.h"

namespace metastore::replica {

// Further keys of an item, and further elements of a key, are not loaded.
inline constexpr size_t kMaxLoadsPerItem = 1024;
inline constexpr size_t kMaxElementsPerLoad = 256;

// `own`: this node accepted the item, so it also runs the item's reads.
std::vector<KeyLoad> PlanLoads(const Item& item, bool own, commands::CommandFinder find_command);

}  // namespace metastore::replica
