#include "features/eviction/node_state.h"

#include <algorithm>

#include "commands/core/write_rules.h"
#include "engine/core/cluster_settings.h"
#include "features/eviction/limit.h"

namespace metastore::eviction {

int64_t SlackBytes(int64_t maxmemory_bytes) {
  constexpr int64_t kMinBytes = 16 << 10, kMaxBytes = 16 << 20;
  return std::clamp(maxmemory_bytes / 20, kMinBytes, kMaxBytes);
}

void NodeState::Publish(const engine::Txn& txn, bool rebased) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  if (rebased) usage.Configure(settings);
  const int64_t limit = std::min(settings.maxmemory_bytes, INT64_MAX / 2);
  if (limit == 0 && !rebased && settings.limited_databases == 0) return;
  const bool evicts_in_database = PublishDatabases(txn, rebased);
  const int64_t used = UsedBytes(txn, settings);
  limit_bytes = limit;
  used_bytes = used;
  out_of_memory = IsOutOfMemory(txn);
  const bool evicts = limit > 0 &&
                      engine::EvictionPolicy::Named(settings.maxmemory_policy).evicts() &&
                      !out_of_memory && !commands::RulesOf(txn).follows_source;
  const int64_t slack = SlackBytes(limit);
  const int64_t highest = std::max(limit, used) + slack;
  if (rebased && !evicts && !evicts_in_database) writes.Close();
  if (evicts) {
    ceiling_bytes = rebased ? highest : std::clamp(ceiling_bytes.load(), limit + slack, highest);
  } else {
    ceiling_bytes = INT64_MAX;
  }
  const bool must = (evicts && used > limit) || shrinking_databases != 0;
  if (!must_shrink.exchange(must) && must) wake();
}

bool NodeState::PublishDatabases(const engine::Txn& txn, bool rebased) {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn);
  uint32_t evicting = 0, shrinking = 0;
  for (int db = 0; settings.limited_databases >> db != 0; ++db) {
    const int64_t limit = LimitBytes(settings, db);
    if (limit == 0) continue;
    const int64_t used = UsedBytes(txn, settings, db), slack = SlackBytes(limit);
    const int64_t freed = database_bytes[static_cast<size_t>(db)].exchange(used) - used;
    const int64_t highest = std::max(limit, used) + slack;
    int64_t& ceiling = database_ceilings_[static_cast<size_t>(db)];
    ceiling -= std::max<int64_t>(freed, 0) / 2;
    ceiling = rebased ? highest : std::clamp(ceiling, limit + slack, highest);
    if (commands::RulesOf(txn).follows_source || !CanEvict(txn, settings, db)) continue;
    evicting |= 1U << db;
    shrinking |= used > limit ? 1U << db : 0;
    room_bytes[static_cast<size_t>(db)] = ceiling - used;
  }
  shrinking_databases = shrinking;
  evicting_databases = evicting;
  return evicting != 0;
}

void NodeState::CountEvicted(uint64_t keys, int64_t bytes) {
  evicted_keys += keys;
  if (ceiling_bytes != INT64_MAX) ceiling_bytes -= bytes / 2;
}

}  // namespace metastore::eviction
