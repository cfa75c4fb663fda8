#include "features/eviction/limit.h"

#include <algorithm>
#include <array>
#include <vector>

#include "commands/core/write_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/eviction_policy.h"
#include "machine/deletion_work.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"
#include "types/core/slot_walks.h"

namespace metastore::eviction {
namespace {

// Constants of the state machine.
constexpr int64_t kHeadroomDivisor = 100;
constexpr int64_t kMaxHeadroomBytes = 1 << 20;

bool Exceeds(const engine::Txn& txn, int db) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  const int64_t limit = LimitBytes(settings, db);
  return limit > 0 && !commands::RulesOf(txn).follows_source &&
         UsedBytes(txn, settings, db) > limit;
}

template <class Test>
uint32_t LimitedDatabasesWhere(const engine::Txn& txn, const Test& test) {
  const uint32_t limited = engine::SettingsOf(txn).limited_databases;
  uint32_t found = 0;
  for (int db = 0; limited >> db != 0; ++db) {
    if ((limited >> db & 1) != 0 && test(db)) found |= 1U << db;
  }
  return found;
}

// What has to go to reach the target.
int64_t ExcessBytes(const engine::Txn& txn, int db) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  const int64_t limit = LimitBytes(settings, db);
  return limit == 0 ? 0 : UsedBytes(txn, settings, db) - TargetBytes(limit);
}

}  // namespace

int64_t TargetBytes(int64_t maxmemory_bytes) {
  return maxmemory_bytes - std::min(maxmemory_bytes / kHeadroomDivisor, kMaxHeadroomBytes);
}

int64_t LimitBytes(const engine::ClusterSettings& settings, int db) {
  if (db == kAllDatabases) return settings.maxmemory_bytes;
  return settings.database_limit_bytes[static_cast<size_t>(db)];
}

int64_t UsedBytes(const engine::View& view, const engine::ClusterSettings& settings, int db) {
  if (db > 0) return types::DatabaseCounts(view, db).bytes;
  int64_t bytes = UsedBytes(view, settings);
  for (int other = 1; db == 0 && other < engine::kDatabases; ++other)
    bytes -= types::DatabaseCounts(view, other).bytes;
  return bytes;
}

bool CanEvict(const engine::View& view, const engine::ClusterSettings& settings, int db) {
  const engine::EvictionPolicy policy = engine::EvictionPolicy::Named(settings.maxmemory_policy);
  if (!policy.evicts() || !policy.only_volatile) return policy.evicts();
  for (int each = 0; each < engine::kDatabases; ++each) {
    if ((db == kAllDatabases || db == each) && types::DatabaseCounts(view, each).expiring > 0)
      return true;
  }
  return false;
}

uint32_t FullDatabases(const engine::Txn& txn) {
  return LimitedDatabasesWhere(
      txn, [&](int db) { return Exceeds(txn, db) && !CanEvict(txn, engine::SettingsOf(txn), db); });
}

bool IsOverLimit(const engine::Txn& txn) {
  return Exceeds(txn, kAllDatabases) ||
         LimitedDatabasesWhere(txn, [&](int db) { return Exceeds(txn, db); }) != 0;
}

bool IsOverTarget(const engine::Txn& txn) {
  return ExcessBytes(txn, kAllDatabases) > 0 ||
         LimitedDatabasesWhere(txn, [&](int db) { return ExcessBytes(txn, db) > 0; }) != 0;
}

bool IsOutOfMemory(const engine::Txn& txn) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  return settings.maxmemory_bytes != 0 && !CanEvict(txn, settings, kAllDatabases) &&
         Exceeds(txn, kAllDatabases);
}

Status CheckEvictItem(std::span<const std::string_view> args) {
  bool valid = args.size() % 2 == 0 && args.size() <= 2 * kMaxVictimsPerItem;
  for (size_t i = 0; valid && i < args.size(); i += 2) {
    valid = args[i].size() >= types::kMetaKeyHead && args[i + 1].size() == sizeof(uint64_t);
  }
  return valid ? Status::Ok() : Status::Corruption("an eviction with invalid victims");
}

uint64_t ApplyEvictItem(engine::Txn& txn, std::span<const std::string_view> args) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  const engine::EvictionPolicy policy = engine::EvictionPolicy::Named(settings.maxmemory_policy);
  if (!policy.evicts()) return 0;
  const auto excess_of = [&txn](int db) { return Exceeds(txn, db) ? ExcessBytes(txn, db) : 0; };
  int64_t excess_bytes = excess_of(kAllDatabases);
  std::array<int64_t, engine::kDatabases> excess_in = {};
  for (size_t db = 0; db < excess_in.size(); ++db) excess_in[db] = excess_of(static_cast<int>(db));
  const auto has_excess = [&] { return excess_bytes > 0 || std::ranges::max(excess_in) > 0; };
  uint64_t evicted = 0;
  replica::DeletionWork work;
  for (size_t i = 0; i < args.size() && has_excess() && !work.spent(); i += 2) {
    const std::optional<types::KeyPlace> place = types::FindPlace(txn, args[i]);
    if (!place || IsExempt(settings, place->db, place->key)) continue;
    int64_t& own_excess_bytes = excess_in[static_cast<size_t>(place->db)];
    if (excess_bytes <= 0 && own_excess_bytes <= 0) continue;
    if (!types::IsWritableMetaKey(txn, args[i])) continue;
    const auto prefix = static_cast<uint8_t>(args[i][0]);
    const int64_t bytes_before = txn.Counts(prefix).bytes;
    const replica::DeletionWork::Scope counted(&work, txn);
    types::WritableKey key(txn, place->db, place->key);  // which deletes it if it has expired
    const types::Record* record = key.found();
    const uint64_t version = ReadBig64(args[i + 1].data());
    if (record != nullptr && (version == 0 || version == record->header().version) &&
        (!policy.only_volatile || record->header().deadline_ms)) {
      key.Delete(engine::Removal::kEvicted);
      txn.events().Notify(engine::kNotifyEvicted, "evicted", place->db, place->key);
      ++evicted;
    }
    const int64_t freed_bytes = bytes_before - txn.Counts(prefix).bytes;
    excess_bytes -= freed_bytes;
    own_excess_bytes -= freed_bytes;
  }
  return evicted;
}

}  // namespace metastore::eviction
