#include "features/eviction/limit.h"

#include <algorithm>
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

bool HasVolatileKeys(const engine::View& view) {
  for (int db = 0; db < engine::kDatabases; ++db) {
    if (types::DatabaseCounts(view, db).expiring > 0) return true;
  }
  return false;
}

}  // namespace

int64_t TargetBytes(int64_t maxmemory_bytes) {
  return maxmemory_bytes - std::min(maxmemory_bytes / kHeadroomDivisor, kMaxHeadroomBytes);
}

bool IsOverLimit(const engine::Txn& txn) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  return settings.maxmemory_bytes > 0 && !commands::RulesOf(txn).follows_source &&
         UsedBytes(txn, settings) > settings.maxmemory_bytes;
}

bool IsOutOfMemory(const engine::Txn& txn) {
  if (engine::SettingsOf(txn).maxmemory_bytes == 0) return false;
  const engine::EvictionPolicy policy =
      engine::EvictionPolicy::Named(engine::SettingsOf(txn).maxmemory_policy);
  const bool can_evict = policy.evicts() && (!policy.only_volatile || HasVolatileKeys(txn));
  return !can_evict && IsOverLimit(txn);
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
  if (!policy.evicts() || !IsOverLimit(txn)) return 0;
  int64_t excess_bytes = UsedBytes(txn, settings) - TargetBytes(settings.maxmemory_bytes);
  uint64_t evicted = 0;
  replica::DeletionWork work;
  for (size_t i = 0; i < args.size() && excess_bytes > 0 && !work.spent(); i += 2) {
    const std::optional<types::KeyPlace> place = types::FindPlace(txn, args[i]);
    if (!place || IsExempt(settings, place->db, place->key)) continue;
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
    excess_bytes -= bytes_before - txn.Counts(prefix).bytes;
  }
  return evicted;
}

}  // namespace metastore::eviction
