// How other participants add to the writes that a slot move replays on its target. Apply role.
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/core/txn.h"

namespace metastore::slot_copy {

// Has the target pass `record` to ImportRecord of the participant with this tag, after the writes
// that ran before this call. A rollback takes the record back. Nothing happens unless this node
// spools the slot, so the caller's effects must not depend on the call.
void SpoolRecord(engine::Txn& txn, int slot, uint8_t tag, std::string_view record);

}  // namespace metastore::slot_copy
