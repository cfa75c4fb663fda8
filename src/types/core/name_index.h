// The index of key names, which lets a query seek a prefix (key_query.h). It is optional, and
// features/key_index decides when it starts. From then on WritableKey keeps it current, while
// bounded steps add the older keys.
//
// The names are rows of a tree, because plain RocksDB rows would leave tombstones that every query
// of a busy prefix has to step over. They are grouped by the top bits of the key's hash, so that a
// scan can keep its cursor, which is a position in the order of the hashes.
//
//   Family::kSystem "+names:" := tree:be64 [position]     the build's (stored_keys.h); none: ready
//   row    := prefix:u8 bucket:u8 name                    prefix: physical; the value is empty
//   bucket := the top 6 bits of the key's hash
//   name   := the key, if it has at most 256 bytes
//             otherwise its first 256 bytes, hash:be64, and the first 16 bytes of its SHA-256
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "types/tree/tree.h"

namespace metastore::types {

inline constexpr std::string_view kNameIndexKey = "+names:";
// Constants of the state machine.
inline constexpr int kNameBucketBits = 6;
inline constexpr size_t kMaxIndexedNameBytes = 256;

struct NameIndex {
  uint64_t id = 0;
  std::string next;  // empty once all keys are in the index

  bool ready() const { return next.empty(); }
  Tree names(const engine::View& view) const { return {view, id, TreeKind::kElements}; }
  static std::optional<NameIndex> Decode(std::string_view value);
  static std::optional<NameIndex> Load(const engine::View& view);
};

struct NameRow {
  // The row of a key, and the start of the rows of a bucket whose keys begin with `start`.
  static std::string Of(std::string_view meta_key);
  static std::string Bound(uint8_t prefix, uint64_t bucket, std::string_view start);
  // None if the bytes are no row.
  static std::optional<NameRow> Parse(std::string_view row);

  uint64_t hash = 0;
  std::optional<std::string_view> key;  // none: it is too long for the row
};

// Each does nothing where it does not apply.
void BeginNameIndex(engine::Txn& txn);
void ContinueNameIndex(engine::Txn& txn);
void DropNameIndex(engine::Txn& txn);

// For a key that was created or deleted. No command pays for this, because one that fits its budget
// without the index must fit with it. An entry whose edits of the index would take too much memory
// drops the index instead, and the second function then returns true until the entry ends.
void IndexExistence(engine::Txn& txn, std::string_view meta_key, bool exists);
bool HasOutgrownNameIndex(const engine::Txn& txn);
// Removes the names of a flushed database with bounded work.
void UnindexPrefix(engine::Txn& txn, uint8_t prefix);

}  // namespace metastore::types
