// Measures the data of slots in database 0, at the cost of reading their keys' records.
#pragma once

#include <cstdint>

#include "engine/core/view.h"

namespace metastore::sharding {

struct SlotSize {
  uint64_t keys = 0;
  uint64_t bytes = 0;  // logical (types/core/logical_size.h)
};

SlotSize MeasureSlot(const engine::View& view, int slot);

}  // namespace metastore::sharding
