// Turns the slots of a View into steps (steps.h). It needs memory only for the largest element.
#pragma once

#include <cstdint>
#include <functional>

#include "base/algorithms/slot_set.h"
#include "base/status.h"
#include "engine/core/view.h"
#include "features/sharding/state/slot_copy/steps.h"

namespace metastore::sharding {

// May block. An error ends the export.
using EmitStep = std::function<Status(const Step& step)>;

// Emits the keys, and then the records of the participants. `shift_ms` is that of the target's
// shards::Incoming.
Status ExportSlots(const engine::View& view, const SlotSet& slots, int64_t shift_ms,
                   const EmitStep& emit);

}  // namespace metastore::sharding
