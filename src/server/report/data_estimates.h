// Figures for INFO and MEMORY STATS that the state has no counter for. Each reads a bounded number
// of rows, so it is exact for small amounts of data and an estimate beyond.
#pragma once

#include <cstdint>

#include "engine/core/view.h"

namespace metastore::server {

// Hashes with a field that has a TTL. One that is waiting for the deletion of a field may be
// missed.
uint64_t HashesWithExpiringFields(const engine::View& view, int db);

struct ScriptTotals {
  uint64_t count = 0;
  uint64_t source_bytes = 0;
};
ScriptTotals StoredScripts(const engine::View& view);

}  // namespace metastore::server
