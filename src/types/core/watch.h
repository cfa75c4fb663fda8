// Whether a watched key has changed. A key that exists has a version. One that does not may have
// been created and removed again, so the state keeps a journal of the most recent removals:
//
//   'w'            value := count:be64 mark:be64*   of all removals so far, and the open chunk
//   'w' slot:be32  value := mark:be64 × 64          full chunks, in a ring
//
// A mark with its top bit set is the hash of a removed key, with its prefix in the lowest byte. Any
// other says that a database has left a key prefix: dropped:1 db:8 prefix:8, in the lowest bits.
//
// While a slot is on another shard, its keys change unseen. A token therefore also includes how
// often the key's slot has left this shard:
//
//   '+departures:' (slot / 64):u8  value := count:be32 × 64
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"

namespace metastore::types {

// A watch of a missing key that outlasts more removals than this counts as changed.
inline constexpr uint64_t kMaxJournalRemovals = 1 << 20;

inline constexpr std::string_view kDeparturesPrefix = "+departures:";

struct Watched {
  int db = 0;
  uint64_t token = 0;
  std::string_view key;
};

// The key's version, or for a missing key the position of the journal.
uint64_t WatchToken(const engine::View& view, int db, std::string_view key);
// A stream's consumer groups and idempotent producers change without its version, as WATCH and
// revisions require. To notice those changes too, watch the key a second time with this token, a
// hash of their rows. Nullopt if the key has no such rows, or before state machine 10.
std::optional<uint64_t> GroupsToken(const engine::View& view, int db, std::string_view key);
// With a Txn, call JournalRemovals first.
bool AreUnchanged(const engine::View& view, std::span<const Watched> keys);

void NoteRemoval(engine::Txn& txn, std::string_view meta_key);
// Before the database gets another prefix, by SWAPDB or by a flush that drops all its keys at once.
void NoteSwap(engine::Txn& txn, int db);
void NoteDrop(engine::Txn& txn, int db);
// Fails the watches of all keys in these slots.
void NoteDeparture(engine::Txn& txn, const SlotSet& slots);
// Writes what was noted; at the latest at the end of each entry.
void JournalRemovals(engine::Txn& txn);

// For the offline check.
bool IsJournalRecord(std::string_view key, std::string_view value);
bool IsDeparturesRecord(std::string_view name, std::string_view value);

}  // namespace metastore::types
