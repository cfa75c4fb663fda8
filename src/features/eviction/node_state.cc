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
  if (limit == 0 && !rebased) return;
  const int64_t used = UsedBytes(txn, settings);
  limit_bytes = limit;
  used_bytes = used;
  out_of_memory = IsOutOfMemory(txn);
  const bool evicts = limit > 0 &&
                      engine::EvictionPolicy::Named(settings.maxmemory_policy).evicts() &&
                      !out_of_memory && !commands::RulesOf(txn).follows_source;
  const int64_t slack = SlackBytes(limit);
  const int64_t highest = std::max(limit, used) + slack;
  if (rebased && !evicts) writes.Close();
  if (evicts) {
    ceiling_bytes = rebased ? highest : std::clamp(ceiling_bytes.load(), limit + slack, highest);
  } else {
    ceiling_bytes = INT64_MAX;
  }
  const bool must = evicts && used > limit;
  if (!must_shrink.exchange(must) && must) wake();
}

void NodeState::CountEvicted(uint64_t keys, int64_t bytes) {
  evicted_keys += keys;
  if (ceiling_bytes != INT64_MAX) ceiling_bytes -= bytes / 2;
}

}  // namespace metastore::eviction
