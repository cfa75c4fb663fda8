// RuleSet: whose rules the JSON, Bloom and search commands follow where servers differ. Each of
// those features keeps a table with one row for each.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "engine/core/txn.h"

namespace metastore::commands {

enum class RuleSet : uint8_t {
  kVersion10,  // log entries from before engine::kRuleSets, with all their faults
  kRelease03,  // what the manual of 0.3.0 documented, and otherwise Redis 8.8
  kRedis88,
  // Only for the commands of an import's source. The log stores these numbers.
  kRedis80,     // up to 8.6
  kRedisStack,  // RedisJSON before 8.0
  kValkey,
  kCount,
};

// Attached to the Txn. It is set while an import runs a command of its source.
struct SourceRules {
  std::optional<RuleSet> set;
};

// For reads. It reads records, so call it only where the rules differ. If it reads the cluster's
// settings, it leaves them in `*settings`.
inline RuleSet RuleSetOf(const engine::View& view, engine::ClusterSettings* settings = nullptr) {
  if (view.machine_version() < engine::kRuleSets) return RuleSet::kVersion10;
  // A View outside the log claims the newest version, even while the cluster runs an older one.
  if (engine::ReadEntrySettings(view).machine_version == engine::kBoundedWork)
    return RuleSet::kVersion10;
  engine::ClusterSettings read = engine::ReadClusterSettings(view);
  const bool is_redis = read.module_rules == engine::kRedisRules;
  if (settings != nullptr) *settings = std::move(read);
  return is_redis ? RuleSet::kRedis88 : RuleSet::kRelease03;
}

inline RuleSet RuleSetOf(const engine::Txn& txn) {
  if (txn.machine_version() < engine::kRuleSets) return RuleSet::kVersion10;
  if (const std::optional<RuleSet> set = txn.Attached<SourceRules>().set) return *set;
  const bool is_redis = engine::SettingsOf(txn).module_rules == engine::kRedisRules;
  return is_redis ? RuleSet::kRedis88 : RuleSet::kRelease03;
}

}  // namespace metastore::commands
