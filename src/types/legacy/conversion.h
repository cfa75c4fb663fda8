// Converts the collections that state machines 2 and 3 stored as rows into trees, in the
// background.
//
// The leader proposes bounded steps, which scan the keyspace and copy one collection at a time. The
// rows stay authoritative, and writes to them are repeated in the copy. When the copy is complete,
// the record is pointed at it. The key's version stays, so clients notice nothing.
//
//   Family::kSystem 'x' := source:be64 target:be64 type:u8 family:u8 again:u8
//                          meta_key:bytes row:bytes                    absent: nothing is left
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "types/core/keyspace.h"

namespace metastore::types {

struct Conversion {
  // Collection ids; both are 0 between collections.
  uint64_t source = 0;
  uint64_t target = 0;
  Type type = Type::kString;
  engine::Family family = engine::Family::kData;  // of `row`
  bool again = false;                             // another scan follows this one
  std::string meta_key;                           // the position of the scan
  std::string row;                                // the next one to copy

  std::string Encode() const;
  static std::optional<Conversion> Decode(std::string_view value);
};

// Ensures that a complete scan follows. Called at the upgrade, and when an unconverted collection
// gets a name that the scan may have passed.
void RequestConversion(engine::Txn& txn);
bool NeedsConversion(const engine::View& view);
void ConvertSome(engine::Txn& txn);

// Txn::Put and Txn::Delete for the rows of an unconverted collection.
void PutUnpaged(engine::Txn& txn, engine::Family family, std::string_view key, std::string value);
void DeleteUnpaged(engine::Txn& txn, engine::Family family, std::string_view key);

}  // namespace metastore::types
