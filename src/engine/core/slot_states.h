// SlotStates: what this shard may do with each slot. The table is part of the DatabaseMap, so every
// View carries the table that matches its keys, and checking a slot reads no record. A cluster
// without `cluster-strict` has no table and serves every key.
//
//   encoding := hidden:bytes (state:u8 count:varint)*       hidden as in the record 'n'
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "engine/core/view.h"

namespace metastore::engine {

// Stored: never renumber.
enum class SlotState : uint8_t {
  kElsewhere = 0,  // another shard owns it, and this one has no data of it
  kOwned = 1,
  kCopying = 2,     // owned, and being copied to another shard
  kFrozen = 3,      // owned; writes are held until the move is decided
  kImporting = 4,   // a hidden copy is being built
  kPrepared = 5,    // the hidden copy is complete; commands are held until the move is decided
  kDropping = 6,    // hidden remains of a move are being deleted
  kUnverified = 7,  // owned in a restored state, but it may have moved since
};

// Whether the slot's keys are visible. Those of other slots are hidden, also from scans and counts.
constexpr bool IsReadable(SlotState state) {
  return state == SlotState::kOwned || state == SlotState::kCopying || state == SlotState::kFrozen;
}
// Whether anything may change the slot's keys, including expiry and eviction.
constexpr bool IsWritable(SlotState state) {
  return state == SlotState::kOwned || state == SlotState::kCopying;
}

// Immutable, and shared by the Views that were taken while it was current.
class SlotStates {
 public:
  using Pointer = std::shared_ptr<const SlotStates>;

  static Pointer Uniform(SlotState state);
  // Null if the bytes are invalid.
  static Pointer Decode(std::string_view bytes);
  // These return a changed copy.
  Pointer With(const SlotSet& slots, SlotState state) const;
  Pointer WithHidden(KeyCounts hidden) const;

  SlotState Of(int slot) const { return states_[static_cast<size_t>(slot)]; }
  SlotState OfKey(std::string_view key) const { return Of(KeySlot(key)); }
  bool Any(SlotState state) const { return (present_ & Bit(state)) != 0; }
  SlotSet In(SlotState state) const;
  SlotSet Readable() const;
  // The part of database 0's KeyCounts that belongs to hidden slots.
  const KeyCounts& hidden() const { return hidden_; }
  const std::string& encoded() const { return encoded_; }

 private:
  static constexpr uint32_t Bit(SlotState state) { return 1U << static_cast<uint8_t>(state); }
  static Pointer Seal(SlotStates states);

  std::array<SlotState, kSlots> states_{};
  KeyCounts hidden_;
  uint32_t present_ = 0;  // a bit for each state that some slot has
  std::string encoded_;
};

// Null without `cluster-strict`.
inline const SlotStates* SlotStatesOf(const View& view) { return view.databases().slots.get(); }

}  // namespace metastore::engine
