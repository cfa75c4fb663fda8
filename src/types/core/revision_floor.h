// RevisionFloor: turns the revision in a key's record into the one that clients see, which SWAPDB
// and RAISEREV may have raised (revision.h). Slots that have arrived from another shard since then
// are exempt, so that their keys keep the revisions that clients read there.
//
//   '+arrived:' := floor:varint slots       without effect once database 0 has another floor
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "engine/core/txn.h"
#include "types/core/keyspace.h"

namespace metastore::types {

inline constexpr std::string_view kArrivedSlotsKey = "+arrived:";

struct ArrivedSlots {
  static std::optional<ArrivedSlots> Decode(std::string_view value);

  uint64_t floor = 0;
  SlotSet slots;
};

class RevisionFloor {
 public:
  RevisionFloor(const engine::View& view, int db);

  uint64_t RevisionOf(std::string_view key, const Header& header) const;

 private:
  uint64_t floor_;
  std::optional<SlotSet> exempt_;
};

// Exempts slots of database 0 from its current floor.
void ExemptFromFloor(engine::Txn& txn, const SlotSet& slots);

}  // namespace metastore::types
