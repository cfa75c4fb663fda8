// StagedValue: the rows that have arrived of a key whose record has not. No key refers to them yet.
//
//   '+copy:s' := move_id collection bytes
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "machine/fields.h"
#include "types/core/keyspace.h"

namespace metastore::sharding {

inline constexpr std::string_view kStagedValueKey = "+copy:s";

struct StagedValue {
  static std::optional<StagedValue> Decode(std::string_view value) {
    StagedValue staged;
    if (!TakeFields(&value, staged.move_id, staged.collection, staged.bytes)) return std::nullopt;
    return staged;
  }

  static std::optional<StagedValue> Read(const engine::View& view) {
    std::string value;
    if (!view.Get(engine::Family::kSystem, kStagedValueKey, &value)) return std::nullopt;
    return Decode(value);
  }

  // Deletes the stored one with its rows. They may be a part of a tree, which Reclaim could not
  // walk. Not under a save point.
  static void Discard(engine::Txn& txn) {
    const std::optional<StagedValue> staged = Read(txn);
    if (!staged) return;
    const std::string prefix = types::ElementPrefix(engine::Family::kData, staged->collection);
    txn.DeleteDeadRange(engine::Family::kData, prefix, engine::PrefixEnd(prefix));
    txn.Delete(engine::Family::kSystem, kStagedValueKey);
  }

  void Write(engine::Txn& txn) const {
    std::string value;
    PutFields(&value, move_id, collection, bytes);
    txn.Put(engine::Family::kSystem, kStagedValueKey, std::move(value));
  }

  uint64_t move_id = 0;
  uint64_t collection = 0;
  int64_t bytes = 0;
};

}  // namespace metastore::sharding
