// A digest of the keys of slots, with their revisions and deadlines, in pieces of bounded work.
// Where a piece ends depends only on what clients can see, and not on collection IDs or on rows
// that await the sweep. Equal slots on two shards therefore give equal pieces.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "engine/core/view.h"

namespace metastore::sharding {

struct DigestCursor {
  friend bool operator==(const DigestCursor&, const DigestCursor&) = default;

  std::string position;  // of a key (slot_keys.h)
  uint64_t part = 0;     // 0: its record; then its trees, or the rows of a string
  uint64_t row = 0;      // within the part
};

struct DigestPiece {
  std::string Encode() const;

  uint64_t hash = 0;
  std::optional<DigestCursor> next;
};

// Adds `shift_ms` to the deadlines.
DigestPiece DigestSlots(const engine::View& view, const SlotSet& slots, const DigestCursor& from,
                        int64_t shift_ms);

}  // namespace metastore::sharding
