// SealedWrites: what a Txn has gathered, on its way to RocksDB. It refers to nothing in the Txn or
// the caches, so another thread can write it while the Txn continues.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "engine/core/page.h"
#include "engine/core/view.h"
#include "engine/overlay.h"

namespace metastore::engine {

struct DeadRange {
  Family family;
  std::string from, to;
};

struct PageWrite {
  enum Kind : uint8_t { kDeleted, kWhole, kEdits };

  PageId id;
  Kind kind;
  std::string bytes;
};

struct SealedWrites {
  std::vector<DeadRange> dead_ranges;
  std::array<Overlay::Contents, kFamilyCount> rows;
  std::vector<PageWrite> pages;
  size_t bytes = 0;  // as Txn::bytes counts them
};

}  // namespace metastore::engine
