// The layout of state machines 2 and 3, in which a spread collection has one RocksDB row per
// element. Later versions read and write such a collection until it is converted (conversion.h).
// Scripts are charged for the rows that this folder reads, so even their order must not change.
//
// This header holds the state that the current types keep for an unpaged collection.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "types/core/collection.h"

namespace metastore::types {

// Scans step over tombstones, so a small collection is rewritten after this many times its size was
// erased.
inline constexpr uint64_t kRenewErased = 4;
inline constexpr uint64_t kMaxRenewed = 16384;
constexpr bool IsMostlyErased(uint64_t left, uint64_t erased) {
  return left <= kMaxRenewed && erased / kRenewErased >= left;
}
// Rows that may be long wait until more is in the way, and stay where they are when they have more
// bytes than that.
inline constexpr uint64_t kMinErased = 1024;
inline constexpr uint64_t kMaxRenewedBytes = uint64_t{1} << 20;

// A draw from an unpaged collection costs as much as walking over so many of its rows: 40 µs
// against 0.3 µs each, in a set of 200,000 members.
inline constexpr uint64_t kDrawRows = 128;
// How many draws cost as much as one walk. Zero unless the collection is unpaged.
inline uint64_t DrawsPerWalk(const CollectionHeader& header) {
  return header.unpaged() ? header.count / kDrawRows : 0;
}

// What a push adds to the position of an end: 2^47 of them find room on either side.
inline constexpr uint64_t kListStep = uint64_t{1} << 16;
inline constexpr uint64_t kListStart = uint64_t{1} << 63;

// Positions of the first and the last row of a list (unpaged_list.h).
struct ListEnds {
  uint64_t head = kListStart;
  uint64_t tail = kListStart;

  // These read and write the rest of the record. Both do nothing unless the list is unpaged.
  static ListEnds Of(const CollectionHeader& header, std::string_view rest);
  void AppendTo(const CollectionHeader& header, std::string* rest) const;
};

// The rest of a sorted set's record (unpaged_sorted_set.h).
struct Fences {
  uint64_t erased = 0;
  std::string low, high;
  // The place at a fence was erased, so saving the set narrows the fence.
  bool low_erased = false, high_erased = false;

  // Empty unless the set is unpaged.
  static Fences Of(const CollectionHeader& header, std::string_view rest);
};

}  // namespace metastore::types
