// Finds keys in the order of their hashes, for SCAN, KEYS and all that list keys by name.
//
// A query either walks over the records, or seeks its prefixes in the index of names
// (name_index.h). Both routes visit exactly the matches between the cursor that they are given and
// the one that they return, in the same order. A scan can therefore change its route, its node or
// its release at any call. The route depends only on the replicated state, so scripts may use it.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "base/algorithms/crc16.h"
#include "types/core/keyspace.h"
#include "types/core/scan_cursors.h"

namespace metastore::types {

// A page that the index serves, or that a pattern thins out, is worth this many keys. Lua's unpack
// fails near 8,000. A constant of the state machine.
inline constexpr uint64_t kLongPageKeys = 1000;

struct KeyQuery {
  // A match begins with one of these, unless there are none.
  std::span<const std::string> prefixes = {};
  // A further condition, or null. It must not write.
  std::function<bool(std::string_view key)> matches = nullptr;
  // If set, it is called for each record and name that is examined, and may pause or throw.
  std::function<void()> on_step = nullptr;
  ScanCursors cursors = ScanCursors::Long();
  uint64_t cursor = 0;
  int first_slot = 0;
  int end_slot = kSlots;
  // Hints for the end of the page: the matches that are wanted, and the records to examine.
  uint64_t count = UINT64_MAX;
  uint64_t effort = UINT64_MAX;
  uint64_t max_walked_bytes = UINT64_MAX;
  // Unless 0, the visitor will end the page after about this many keys.
  uint64_t visited_keys = 0;
};

// Returns false if the page is full. Keys that share its cursor are still visited.
using KeyVisitor = std::function<bool(std::string_view key, const Header& header)>;

// Returns the cursor to go on with, or 0 at the end. No key counts as used.
uint64_t QueryKeys(const engine::View& view, int db, const KeyQuery& query,
                   const KeyVisitor& visit);

}  // namespace metastore::types
