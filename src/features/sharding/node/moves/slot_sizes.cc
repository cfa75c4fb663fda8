#include "features/sharding/node/moves/slot_sizes.h"

#include <string>

#include "base/algorithms/crc16.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"

namespace metastore::sharding {

SlotSize MeasureSlot(const engine::View& view, int slot) {
  const uint8_t prefix = types::PrefixOf(view, 0);
  const auto start_of = [prefix](int number) {
    return number == kSlots
               ? types::PrefixRangeEnd(prefix)
               : types::HashBound(prefix, static_cast<uint64_t>(number) << (64 - types::kSlotBits));
  };
  const std::string lower = start_of(slot);
  const auto it = view.NewIterator(engine::Family::kMeta, lower, start_of(slot + 1));
  SlotSize size;
  for (it->Seek(lower); it->Valid(); it->Next()) {
    std::string_view payload = it->value();
    const types::Header header = types::Record::TakeHeader(&payload);
    ++size.keys;
    size.bytes +=
        static_cast<uint64_t>(types::LogicalBytes(types::UserKeyOf(it->key()), header, payload));
  }
  return size;
}

}  // namespace metastore::sharding
