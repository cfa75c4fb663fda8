#include "features/migration/state/stale_keys.h"

#include "commands/core/keys.h"
#include "commands/slots/strict_rules.h"
#include "engine/core/view.h"

namespace metastore::migration {
namespace {

constexpr size_t kBytesPerKey = 16;

// COPY and MOVE count as using their keys in both databases. Older versions take all databases, but
// overlook a COPY into database 0.
std::vector<StaleKeys::Key> KeysOf(const StaleKeys::Command& command, bool written) {
  const auto& [spec, db, args, destination] = command;
  std::vector<StaleKeys::Key> keys;
  if ((spec.flags & commands::kWrite) == 0) return keys;
  const bool in_all = !destination && !commands::CheckOneGroup(spec, args).ok();
  const uint64_t other_db = destination ? static_cast<uint64_t>(destination->db) : db;
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    if (written && use.access == commands::KeyAccess::kRO) continue;
    for (uint64_t i = 0; i < engine::kDatabases; ++i) {
      if (!in_all && i != db && i != other_db) continue;
      keys.emplace_back(i, args[static_cast<size_t>(use.position)]);
    }
  }
  return keys;
}

}  // namespace

bool StaleKeys::AddWritten(const Command& command, uint64_t offset) {
  const std::vector<Key> keys = KeysOf(command, /*written=*/true);
  for (const Key& key : keys) offsets.emplace(key, offset);
  return !keys.empty();
}

bool StaleKeys::Intercept(const Command& command, uint64_t offset) {
  if (offsets.empty()) return false;
  const auto& [spec, db, args, destination] = command;
  // SWAPDB runs, and may take stale values into another database.
  if (spec.Has(commands::Trait::kReplacesDatabase) && !commands::CheckOneGroup(spec, args).ok()) {
    for (const auto& [key, since] : std::map(offsets)) {
      for (uint64_t i = 0; i < engine::kDatabases; ++i) offsets.emplace(Key(i, key.second), offset);
    }
    return false;
  }
  bool is_affected = spec.Has(commands::Trait::kReadsByPattern);
  for (const Key& key : KeysOf(command, false)) is_affected |= offsets.contains(key);
  const size_t before = offsets.size();
  if (!is_affected || !AddWritten(command, offset)) return false;
  if (offsets.size() > before) ++spreads;
  return true;
}

bool StaleKeys::IsFull() const {
  size_t bytes = 0;
  for (const auto& [key, since] : offsets) bytes += key.second.size() + kBytesPerKey;
  return bytes > kMaxStaleBytes;
}

}  // namespace metastore::migration
