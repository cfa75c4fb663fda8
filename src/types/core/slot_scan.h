// Scans the keys of one slot.
#pragma once

#include "types/core/keyspace.h"

namespace metastore::types {

// Like Scan, but with the cursors of clients (scan_cursors.h), and it ends with the slot. A
// negative slot stands for all.
uint64_t ScanSlot(const engine::View& view, int db, int slot, uint64_t cursor,
                  const uint64_t& count,
                  const std::function<void(std::string_view key, const Header& header)>& visit);

}  // namespace metastore::types
