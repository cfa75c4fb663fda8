// Walks that leave out the keys of some slots (engine/core/slot_states.h). Clients see only the
// readable slots, and background work changes only the writable ones. Code that needs every stored
// key iterates over the rows of keyspace_rows.h itself.
//
// The change stream belongs to every shard, so its key is visible whatever its slot.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "engine/core/slot_states.h"
#include "engine/core/view.h"

namespace metastore::types {

// Iterates over the database's visible rows of Family::kMeta, and only forwards. Leaving out a
// range of slots costs one seek.
std::unique_ptr<engine::Iterator> NewVisibleKeys(const engine::View& view, int db);

// Iterates over the rows of an expiry index in [lower, upper) whose keys are writable. It steps
// over the others one by one.
std::unique_ptr<engine::Iterator> NewWritableDeadlines(const engine::View& view,
                                                       std::string_view lower,
                                                       std::string_view upper);

bool IsWritableMetaKey(const engine::View& view, std::string_view meta_key);

// Whether some slot that is not writable may have data.
bool HasFixedData(const engine::View& view);
// All slots without `cluster-strict`.
SlotSet WritableSlots(const engine::View& view);

// Tells a search with a floor when rows that it has left out have become its concern.
class WritableSlotsWatch {
 public:
  // Whether a slot is writable that was not at the previous call. Cheap while nothing changes.
  bool Gained(const engine::View& view);

 private:
  engine::SlotStates::Pointer states_;
  std::optional<SlotSet> writable_;
};

}  // namespace metastore::types
