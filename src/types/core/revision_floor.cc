#include "types/core/revision_floor.h"

#include <string>

#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "types/core/revision.h"

namespace metastore::types {
namespace {

std::optional<SlotSet> SlotsExemptFrom(const engine::View& view, uint64_t floor) {
  std::string value;
  if (!view.Get(engine::Family::kSystem, kArrivedSlotsKey, &value)) return std::nullopt;
  const std::optional<ArrivedSlots> arrived = ArrivedSlots::Decode(value);
  CHECK_MSG(arrived.has_value(), "the record of arrived slots is damaged");
  if (arrived->floor != floor) return std::nullopt;
  return arrived->slots;
}

}  // namespace

std::optional<ArrivedSlots> ArrivedSlots::Decode(std::string_view value) {
  uint64_t floor = 0;
  if (!TakeVarint(&value, &floor)) return std::nullopt;
  const std::optional<SlotSet> slots = SlotSet::Decode(value);
  if (!slots) return std::nullopt;
  return ArrivedSlots{floor, *slots};
}

RevisionFloor::RevisionFloor(const engine::View& view, int db)
    : floor_(DatabaseRevision(view, db)) {
  if (floor_ != engine::kFirstRevision && db == 0 && view.databases().slots != nullptr) {
    exempt_ = SlotsExemptFrom(view, floor_);
  }
}

uint64_t RevisionFloor::RevisionOf(std::string_view key, const Header& header) const {
  const uint64_t written = WrittenRevision(header);
  return written >= floor_ || (exempt_ && exempt_->ContainsKey(key)) ? written : floor_;
}

void ExemptFromFloor(engine::Txn& txn, const SlotSet& slots) {
  const uint64_t floor = DatabaseRevision(txn, 0);
  if (floor == engine::kFirstRevision) return;
  SlotSet exempt = SlotsExemptFrom(txn, floor).value_or(SlotSet());
  if (exempt.ContainsAll(slots)) return;
  exempt |= slots;
  std::string value;
  PutVarint(&value, floor);
  txn.Put(engine::Family::kSystem, kArrivedSlotsKey, value + exempt.Encode());
}

}  // namespace metastore::types
