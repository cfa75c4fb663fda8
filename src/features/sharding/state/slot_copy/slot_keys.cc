#include "features/sharding/state/slot_copy/slot_keys.h"

#include <algorithm>

#include "engine/core/cluster_settings.h"
#include "machine/space_limit.h"
#include "types/core/keyspace_rows.h"

namespace metastore::sharding {
namespace {

// Constants of the state machine, because one batch is one step of the drop job.
constexpr size_t kBatchKeys = 1024;
constexpr size_t kBatchBytes = 1 << 20;

constexpr int kSlotShift = 64 - types::kSlotBits;

std::string StartOfSlot(uint8_t prefix, int slot) {
  return slot == kSlots ? types::PrefixRangeEnd(prefix)
                        : types::HashBound(prefix, static_cast<uint64_t>(slot) << kSlotShift);
}

}  // namespace

SlotKeys ReadSlotKeys(const engine::View& view, const SlotSet& slots, std::string_view from) {
  const engine::ClusterSettings settings = engine::ReadClusterSettings(view);
  const uint8_t prefix = types::PrefixOf(view, 0);
  const std::string first = types::PrefixBytes(prefix).append(from);
  SlotKeys batch;
  size_t bytes = 0;
  for (const SlotSet::Range range : slots.Ranges()) {
    const std::string lower = std::max(first, StartOfSlot(prefix, range.first));
    const std::string upper = StartOfSlot(prefix, range.last + 1);
    if (lower >= upper) continue;
    const auto it = view.NewIterator(engine::Family::kMeta, lower, upper);
    for (it->Seek(lower); it->Valid(); it->Next()) {
      if (replica::IsExempt(settings, 0, types::UserKeyOf(it->key()))) continue;
      if (batch.keys.size() == kBatchKeys || bytes >= kBatchBytes) {
        batch.next = it->key().substr(1);
        return batch;
      }
      bytes += it->key().size() + it->value().size();
      batch.keys.push_back(
          {std::string(it->key().substr(1)), types::Record(std::string(it->value()))});
    }
  }
  return batch;
}

int SlotAt(std::string_view position) {
  CHECK_GE(position.size(), sizeof(uint64_t));
  return static_cast<int>(ReadBig64(position.data()) >> kSlotShift);
}

}  // namespace metastore::sharding
