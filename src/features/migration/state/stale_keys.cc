#include "features/migration/state/stale_keys.h"

#include "commands/core/keys.h"
#include "commands/slots/strict_rules.h"
#include "engine/core/view.h"

namespace metastore::migration {
namespace {

using commands::Args;
using commands::CommandSpec;

constexpr size_t kBytesPerKey = 16;

// A command that reaches another database, such as MOVE, counts as using its keys in all of them.
std::vector<StaleKeys::Key> KeysOf(const CommandSpec& spec, uint64_t db, Args args, bool written) {
  std::vector<StaleKeys::Key> keys;
  if ((spec.flags & commands::kWrite) == 0) return keys;
  const bool in_all = !commands::CheckOneGroup(spec, args).ok();
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    if (written && use.access == commands::KeyAccess::kRO) continue;
    for (uint64_t i = 0; i < engine::kDatabases; ++i) {
      if (in_all || i == db) keys.emplace_back(i, args[static_cast<size_t>(use.position)]);
    }
  }
  return keys;
}

}  // namespace

bool StaleKeys::AddWritten(const CommandSpec& spec, uint64_t db, Args args, uint64_t offset) {
  const std::vector<Key> keys = KeysOf(spec, db, args, /*written=*/true);
  for (const Key& key : keys) offsets.emplace(key, offset);
  return !keys.empty();
}

bool StaleKeys::Intercept(const CommandSpec& spec, uint64_t db, Args args, uint64_t offset) {
  if (offsets.empty()) return false;
  // SWAPDB runs, and may take stale values into another database.
  if (spec.Has(commands::Trait::kReplacesDatabase) && !commands::CheckOneGroup(spec, args).ok()) {
    for (const auto& [key, since] : std::map(offsets)) {
      for (uint64_t i = 0; i < engine::kDatabases; ++i) offsets.emplace(Key(i, key.second), offset);
    }
    return false;
  }
  bool is_affected = spec.Has(commands::Trait::kReadsByPattern);
  for (const Key& key : KeysOf(spec, db, args, false)) is_affected |= offsets.contains(key);
  const size_t before = offsets.size();
  if (!is_affected || !AddWritten(spec, db, args, offset)) return false;
  if (offsets.size() > before) ++spreads;
  return true;
}

bool StaleKeys::IsFull() const {
  size_t bytes = 0;
  for (const auto& [key, since] : offsets) bytes += key.second.size() + kBytesPerKey;
  return bytes > kMaxStaleBytes;
}

}  // namespace metastore::migration
