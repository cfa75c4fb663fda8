// The names of Family::kSystem: what a replica keeps beside the keyspace. All of it is written by
// apply through a Txn, so it is part of the replicated state, of flushes and of snapshots.
//
// docs/internals/encoding.md has the layout of each record. A new feature declares its prefix in
// its own folder (machine/system_records.h).
//
// Databases and counts are written by the Txn itself (SetDatabases, SetCounts), never by Put.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/view.h"

namespace metastore::engine {

inline constexpr std::string_view kDroppedCommandsKey = "D";
inline constexpr std::string_view kAppliedKey = "a";
inline constexpr std::string_view kBorrowedVersionsKey = "V";
inline constexpr std::string_view kCensusKey = "b";
inline constexpr std::string_view kClusterSettingsKey = "e";
inline constexpr std::string_view kEntrySettingsKey = "k";
inline constexpr std::string_view kRevisionKey = "l";
inline constexpr std::string_view kDatabasesKey = "m";
inline constexpr std::string_view kMembershipKey = "v";
inline constexpr std::string_view kTopologyKey = "t";
inline constexpr std::string_view kConversionKey = "x";
inline constexpr std::string_view kLastChangeKey = "z";

// Each of these begins the names of one kind; ranges are [prefix, PrefixEnd(prefix)).
inline constexpr std::string_view kDeadCollectionPrefix = "c";
inline constexpr std::string_view kDeadDatabasePrefix = "d";
inline constexpr std::string_view kLibraryPrefix = "f";
inline constexpr std::string_view kFunctionPrefix = "g";
inline constexpr std::string_view kWaitQueuesPrefix = "h";
inline constexpr std::string_view kFollowPrefix = "j";
inline constexpr std::string_view kCountsPrefix = "n";
inline constexpr std::string_view kTokensPrefix = "o";
inline constexpr std::string_view kScriptPrefix = "p";
inline constexpr std::string_view kScriptSourcePrefix = "q";
inline constexpr std::string_view kScriptOrderPrefix = "r";
inline constexpr std::string_view kSessionPrefix = "s";
inline constexpr std::string_view kUserPrefix = "u";
inline constexpr std::string_view kRemovalsPrefix = "w";
inline constexpr std::string_view kPresencePrefix = "y";

// The smallest string that is greater than every string that starts with `prefix`; empty (no
// bound) when there is none.
inline std::string PrefixEnd(std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty() && static_cast<uint8_t>(end.back()) == 0xff) end.pop_back();
  if (!end.empty()) end.back() = static_cast<char>(static_cast<uint8_t>(end.back()) + 1);
  return end;
}

inline std::string DeadCollectionKey(uint64_t order) {
  std::string key(kDeadCollectionPrefix);
  PutBig64(&key, order);
  return key;
}
inline std::string DeadDatabaseKey(uint8_t prefix) {
  return std::string(kDeadDatabasePrefix) + static_cast<char>(prefix);
}
inline std::string CountsKey(uint8_t prefix) {
  return std::string(kCountsPrefix) + static_cast<char>(prefix);
}
inline std::string SessionKey(uint64_t node) {
  std::string key(kSessionPrefix);
  PutBig64(&key, node);
  return key;
}

// How far the state machine is. It rides in the same WriteBatch as the effects of the entry, and
// its flushed value (Engine::ReadFlushed) is where the log is replayed from.
struct Applied {
  uint64_t index = 0;
  uint64_t term = 0;
  int64_t now_ms = 0;   // the leader's stamp of that entry: no later time may be below it
  uint64_t digest = 0;  // of all effects up to that entry (effect_digest.h)
  friend bool operator==(const Applied&, const Applied&) = default;
};

inline std::string EncodeApplied(const Applied& applied) {
  std::string value;
  PutBig64(&value, applied.index);
  PutBig64(&value, applied.term);
  PutBig64(&value, static_cast<uint64_t>(applied.now_ms));
  PutBig64(&value, applied.digest);
  return value;
}
inline std::optional<Applied> DecodeApplied(std::string_view value) {
  Applied applied;
  uint64_t now_ms;
  if (!TakeBig64(&value, &applied.index) || !TakeBig64(&value, &applied.term) ||
      !TakeBig64(&value, &now_ms) || !TakeBig64(&value, &applied.digest) || !value.empty()) {
    return std::nullopt;
  }
  applied.now_ms = static_cast<int64_t>(now_ms);
  return applied;
}

// The parts of the last entry's header that the next leader starts from. Stored from state machine
// 9 on, whenever they change.
struct EntrySettings {
  uint8_t machine_version = 0;
  int64_t expiry_offset_ms = 0;
  uint64_t command_memory_bytes = 0;  // 0: no budget
  // The seed of the first entry of version 9. Tells apart clusters founded from the same list.
  uint64_t history_id = 0;
  friend bool operator==(const EntrySettings&, const EntrySettings&) = default;
};

inline std::string EncodeEntrySettings(const EntrySettings& settings) {
  std::string value(1, static_cast<char>(settings.machine_version));
  PutVarint(&value, static_cast<uint64_t>(settings.expiry_offset_ms));
  PutVarint(&value, settings.command_memory_bytes);
  PutBig64(&value, settings.history_id);
  return value;
}
inline std::optional<EntrySettings> DecodeEntrySettings(std::string_view value) {
  EntrySettings settings;
  uint64_t offset_ms;
  if (!TakeByte(&value, &settings.machine_version) || !TakeVarint(&value, &offset_ms) ||
      !TakeVarint(&value, &settings.command_memory_bytes) ||
      !TakeBig64(&value, &settings.history_id) || !value.empty() || offset_ms > INT64_MAX) {
    return std::nullopt;
  }
  settings.expiry_offset_ms = static_cast<int64_t>(offset_ms);
  return settings;
}
inline EntrySettings ReadEntrySettings(const View& view) {
  std::string value;
  if (!view.Get(Family::kSystem, kEntrySettingsKey, &value)) return {};
  const std::optional<EntrySettings> settings = DecodeEntrySettings(value);
  CHECK_MSG(settings.has_value(), "the stored entry settings are damaged");
  return *settings;
}

// The revision of all keys that were last written before state machine 9.
inline constexpr uint64_t kFirstRevision = 1;

inline std::string EncodeRevision(uint64_t revision) {
  std::string value;
  PutBig64(&value, revision);
  return value;
}
inline uint64_t ReadRevision(const View& view, std::string_view key) {
  std::string value;
  if (!view.Get(Family::kSystem, key, &value)) return kFirstRevision;
  CHECK_MSG(value.size() == sizeof(uint64_t), "a stored revision is damaged");
  return ReadBig64(value.data());
}

// These two are in slot_states.cc, whose table follows the prefixes.
std::string EncodeDatabases(const DatabaseMap& map);
std::optional<DatabaseMap> DecodeDatabases(std::string_view value);

inline std::string EncodeCounts(KeyCounts counts) {
  std::string value;
  PutVarint(&value, static_cast<uint64_t>(counts.keys));
  PutVarint(&value, static_cast<uint64_t>(counts.expiring));
  PutVarint(&value, static_cast<uint64_t>(counts.spread));
  if (counts.bytes != 0) PutVarint(&value, static_cast<uint64_t>(counts.bytes));
  return value;
}
inline std::optional<KeyCounts> DecodeCounts(std::string_view value) {
  uint64_t keys, expiring, spread, bytes = 0;
  if (!TakeVarint(&value, &keys) || !TakeVarint(&value, &expiring) ||
      !TakeVarint(&value, &spread) ||
      (!value.empty() && (!TakeVarint(&value, &bytes) || bytes == 0)) || !value.empty() ||
      keys > INT64_MAX || expiring > INT64_MAX || spread > INT64_MAX) {
    return std::nullopt;
  }
  return KeyCounts{static_cast<int64_t>(keys), static_cast<int64_t>(expiring),
                   static_cast<int64_t>(spread), static_cast<int64_t>(bytes)};
}

}  // namespace metastore::engine
