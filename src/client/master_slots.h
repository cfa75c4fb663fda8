// Converts the slot bitmap of a Redis Cluster master.
#pragma once

#include <cstdint>

#include "base/algorithms/slot_set.h"
#include "client/server_info.h"

namespace metastore::client {

// All slots for a server outside a cluster.
inline SlotSet SlotsOf(const Master& master) {
  if (master.slots.empty()) return SlotSet::All();
  SlotSet slots;
  for (int slot = 0; slot < kSlots; ++slot) {
    const auto bits = static_cast<uint8_t>(master.slots[static_cast<size_t>(slot / 8)]);
    if ((bits >> (slot % 8) & 1) != 0) slots.Add(slot);
  }
  return slots;
}

}  // namespace metastore::client
