// The cursors that clients get from SCAN, HSCAN, SSCAN and ZSCAN.
//
// A scan visits names in the order of their hashes, and its position is the upper 53 bits of a
// hash. A long cursor is the position itself. A short cursor is its upper 31 bits, because programs
// keep cursors in 32-bit integers and in Lua numbers, which print with 14 digits. A page can end
// only where the cursor changes, so names that share those bits are returned together.
//
// Short cursors begin with a state-machine version, so no member is too old to read them. A scan
// that began earlier continues, because a number above 31 bits is still read as a long cursor. Only
// a long cursor in the first 2^-22 of the order is mistaken for a short one.
#pragma once

#include <cstdint>

#include "engine/core/view.h"

namespace metastore::types {

class ScanCursors {
 public:
  static ScanCursors Long() { return ScanCursors(0); }
  // Short if the cluster's state-machine version allows it.
  static ScanCursors ForClients(const engine::View& view);

  uint64_t PositionOf(uint64_t cursor) const {
    return cursor >> kShortBits == 0 ? cursor << shift_ : cursor;
  }
  uint64_t CursorAt(uint64_t position) const { return position >> shift_; }

 private:
  static constexpr int kPositionBits = 53;
  static constexpr int kShortBits = 31;

  explicit ScanCursors(int shift) : shift_(shift) {}

  int shift_;
};

}  // namespace metastore::types
