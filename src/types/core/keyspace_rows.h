// The keys of the keyspace's rows, as keyspace.cc describes them, for those who walk over them,
// write them and check them: keyspace.cc, keyspace_walks.cc, reclaim.cc and cli/tools/check.cc. All
// others take keyspace.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "types/core/keyspace.h"

namespace metastore::types {

inline constexpr char kExpiryTag = 'e';
inline constexpr char kFieldExpiryTag = 'h';
inline constexpr char kElementTag = 'i';

inline constexpr int kSlotBits = 14;
// A long cursor is the hash without its low bits: 53 bits are left, the integers of a double.
// Keys that share those 53 bits are visited in one call.
inline constexpr int kCursorShift = 64 - 53;

inline std::string PrefixBytes(uint8_t prefix) { return std::string(1, static_cast<char>(prefix)); }
// Prefix 255 is never used, so the end of a range always exists.
inline std::string PrefixRangeEnd(uint8_t prefix) {
  CHECK_LT(prefix, 255);
  return PrefixBytes(static_cast<uint8_t>(prefix + 1));
}

inline std::string HashBound(uint8_t prefix, uint64_t hash) {
  std::string key = PrefixBytes(prefix);
  PutBig64(&key, hash);
  return key;
}

inline uint64_t HashOf(std::string_view meta_key) {
  CHECK_GE(meta_key.size(), kMetaKeyHead);
  return ReadBig64(meta_key.data() + 1);
}
inline std::string_view UserKeyOf(std::string_view meta_key) {
  return meta_key.substr(kMetaKeyHead);
}

inline std::string ExpiryPrefix(char tag, uint8_t prefix) {
  return std::string{tag, static_cast<char>(prefix)};
}
inline std::string ExpiryKey(char tag, std::string_view meta_key, int64_t deadline_ms) {
  std::string key = ExpiryPrefix(tag, static_cast<uint8_t>(meta_key[0]));
  key.reserve(key.size() + sizeof deadline_ms + meta_key.size() - 1);
  PutBig64(&key, static_cast<uint64_t>(deadline_ms));
  key.append(meta_key.substr(1));
  return key;
}

inline uint8_t PrefixOf(const engine::View& view, int db) {
  CHECK_GE(db, 0);
  CHECK_LT(db, engine::kDatabases);
  return view.databases().prefix[db];
}

// The elements of a collection that no key has any more wait for Reclaim.
void Bury(engine::Txn& txn, uint64_t id, Type type, uint8_t layout);
// So do the keys of a prefix that no database has any more.
void RetirePrefix(engine::Txn& txn, uint8_t prefix);
// In ascending order, those that no database has and that do not wait for Reclaim.
std::vector<uint8_t> UnusedPrefixes(const engine::View& view);

}  // namespace metastore::types
