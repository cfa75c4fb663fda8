#include "types/core/stored_keys.h"

#include <algorithm>

#include "types/core/keyspace_rows.h"

namespace metastore::types {

bool VisitStoredKeys(const engine::View& view, std::string* position,
                     const std::function<void(std::string_view, std::string_view)>& visit) {
  // Constants of the state machine: a step reads this many bytes, and each record counts extra.
  constexpr int64_t kStepBytes = 1 << 20;
  constexpr int64_t kRecordCostBytes = 128;
  constexpr uint8_t kPrefixes = 255;
  int64_t budget = kStepBytes;
  for (uint8_t prefix = 0; prefix < kPrefixes; ++prefix) {
    if (view.Counts(prefix).keys == 0 || *position >= PrefixRangeEnd(prefix)) continue;
    const auto it =
        view.NewIterator(engine::Family::kMeta, PrefixBytes(prefix), PrefixRangeEnd(prefix));
    for (it->Seek(std::max(*position, PrefixBytes(prefix))); it->Valid(); it->Next()) {
      // Keys with the same hash have the same position.
      const bool moves = !it->key().starts_with(*position);
      *position = it->key().substr(0, kMetaKeyHead);
      if (budget <= 0 && moves) return false;
      budget -= kRecordCostBytes + std::ssize(it->key()) + std::ssize(it->value());
      visit(it->key(), it->value());
    }
  }
  *position = PrefixBytes(kPrefixes);
  return true;
}

// Keys are spread evenly over the hashes.
uint64_t StoredKeysFrom(const engine::View& view, std::string position) {
  position.resize(kMetaKeyHead);
  const auto at = static_cast<uint8_t>(position[0]);
  constexpr int kFractionBits = 16;
  const uint64_t left = ~HashOf(position) >> (64 - kFractionBits);
  uint64_t keys = 0;
  for (const uint8_t prefix : view.databases().prefix) {
    const auto count = static_cast<uint64_t>(view.Counts(prefix).keys);
    if (prefix >= at) keys += prefix > at ? count : count * left >> kFractionBits;
  }
  return std::max<uint64_t>(keys, 1);
}

KeySample SampleKeys(const engine::View& view, uint8_t prefix) {
  // Constants of the state machine.
  constexpr int kPlaceBits = 4, kKeysPerPlace = 8;
  if (view.Counts(prefix).keys == 0) return {};
  const auto it =
      view.NewIterator(engine::Family::kMeta, PrefixBytes(prefix), PrefixRangeEnd(prefix));
  uint64_t keys = 0, names = 0, records = 0;
  for (uint64_t place = 0; place >> kPlaceBits == 0; ++place) {
    it->Seek(HashBound(prefix, place << (64 - kPlaceBits)));
    for (int i = 0; i < kKeysPerPlace && it->Valid(); ++i, ++keys, it->Next()) {
      names += UserKeyOf(it->key()).size();
      records += it->value().size();
    }
  }
  return keys == 0 ? KeySample() : KeySample{names / keys, records / keys};
}

}  // namespace metastore::types
