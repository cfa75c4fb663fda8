#include "engine/core/slot_states.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "engine/core/system_keys.h"

namespace metastore::engine {

SlotStates::Pointer SlotStates::Seal(SlotStates states) {
  states.present_ = 0;
  states.encoded_.clear();
  PutBytes(&states.encoded_, EncodeCounts(states.hidden_));
  for (int first = 0, end = 0; first < kSlots; first = end) {
    const SlotState state = states.Of(first);
    while (end < kSlots && states.Of(end) == state) ++end;
    states.present_ |= Bit(state);
    states.encoded_.push_back(static_cast<char>(state));
    PutVarint(&states.encoded_, static_cast<uint64_t>(end - first));
  }
  return std::make_shared<const SlotStates>(std::move(states));
}

SlotStates::Pointer SlotStates::Uniform(SlotState state) {
  SlotStates states;
  states.states_.fill(state);
  return Seal(std::move(states));
}

SlotStates::Pointer SlotStates::Decode(std::string_view bytes) {
  std::string_view rest = bytes;
  std::string_view counts;
  if (!TakeBytes(&rest, &counts)) return nullptr;
  const std::optional<KeyCounts> hidden = DecodeCounts(counts);
  if (!hidden) return nullptr;
  SlotStates states;
  states.hidden_ = *hidden;
  for (uint64_t end = 0, count = 0; end < kSlots; end += count) {
    uint8_t state = 0;
    if (!TakeByte(&rest, &state) || SlotState{state} > SlotState::kUnverified ||
        !TakeVarint(&rest, &count) || count > kSlots - end) {
      return nullptr;
    }
    std::fill_n(states.states_.begin() + end, count, SlotState{state});
  }
  Pointer sealed = Seal(std::move(states));
  return sealed->encoded_ == bytes ? sealed : nullptr;
}

SlotStates::Pointer SlotStates::With(const SlotSet& slots, SlotState state) const {
  SlotStates changed = *this;
  for (const int slot : slots.Slots()) changed.states_.at(static_cast<size_t>(slot)) = state;
  return Seal(std::move(changed));
}

SlotStates::Pointer SlotStates::WithHidden(KeyCounts hidden) const {
  SlotStates changed = *this;
  for (int64_t* count : {&hidden.keys, &hidden.expiring, &hidden.spread, &hidden.bytes}) {
    *count = std::max<int64_t>(*count, 0);
  }
  changed.hidden_ = hidden;
  return Seal(std::move(changed));
}

SlotSet SlotStates::In(SlotState state) const {
  SlotSet slots;
  if (!Any(state)) return slots;
  for (int slot = 0; slot < kSlots; ++slot) {
    if (Of(slot) == state) slots.Add(slot);
  }
  return slots;
}

SlotSet SlotStates::Readable() const {
  SlotSet slots;
  for (int slot = 0; slot < kSlots; ++slot) {
    if (IsReadable(Of(slot))) slots.Add(slot);
  }
  return slots;
}

std::string EncodeDatabases(const DatabaseMap& map) {
  std::string value(map.prefix.begin(), map.prefix.end());
  if (map.slots != nullptr) value += map.slots->encoded();
  return value;
}

std::optional<DatabaseMap> DecodeDatabases(std::string_view value) {
  DatabaseMap map;
  if (value.size() < map.prefix.size()) return std::nullopt;
  std::copy_n(value.begin(), map.prefix.size(), map.prefix.begin());
  if (value.size() == map.prefix.size()) return map;
  map.slots = SlotStates::Decode(value.substr(map.prefix.size()));
  if (map.slots == nullptr) return std::nullopt;
  return map;
}

}  // namespace metastore::engine
