// LockPosition: where a walk over the lock trees continues in a later log entry.
//
//   '+locks:d' := slots:bytes key:bytes    the drop of these slots continues at this key of Claims
//   '+locks:s' := slots:bytes key:bytes    no row of Deadlines before the key is of these slots
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/algorithms/slot_set.h"
#include "base/check.h"
#include "engine/core/txn.h"
#include "machine/fields.h"

namespace metastore::coordination {

inline constexpr std::string_view kLockPositionPrefix = "+locks:";
inline constexpr std::string_view kDropPositionKey = "+locks:d";
inline constexpr std::string_view kSweepFloorKey = "+locks:s";

struct LockPosition {
  static std::optional<LockPosition> Decode(std::string_view bytes) {
    std::string_view encoded, key;
    if (!TakeFields(&bytes, encoded, key) || !bytes.empty()) return std::nullopt;
    const std::optional<SlotSet> slots = SlotSet::Decode(encoded);
    if (!slots) return std::nullopt;
    return LockPosition{*slots, std::string(key)};
  }

  static std::optional<LockPosition> Read(const engine::View& view, std::string_view record) {
    std::string value;
    if (!view.Get(engine::Family::kSystem, record, &value)) return std::nullopt;
    std::optional<LockPosition> position = Decode(value);
    CHECK_MSG(position.has_value(), "a stored position among the locks is damaged");
    return position;
  }

  void Write(engine::Txn& txn, std::string_view record) const {
    std::string value;
    PutFields(&value, slots.Encode(), key);
    txn.Put(engine::Family::kSystem, record, std::move(value));
  }

  SlotSet slots;
  std::string key;
};

}  // namespace metastore::coordination
