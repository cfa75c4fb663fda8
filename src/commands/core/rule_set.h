// RuleSet: whose rules the JSON, Bloom and search commands follow where servers differ. Each of
// those features keeps a table with one row for each.
#pragma once

#include <cstdint>

#include "engine/core/cluster_settings.h"
#include "engine/core/machine_version.h"
#include "engine/core/txn.h"

namespace metastore::commands {

enum class RuleSet : uint8_t {
  kVersion10,  // log entries from before engine::kRuleSets, with all their faults
  kRelease03,  // what the manual of 0.3.0 documented, and otherwise Redis 8.8
  kRedis88,
};

// For reads. It reads records, so call it only where the rules differ.
inline RuleSet RuleSetOf(const engine::View& view) {
  if (view.machine_version() < engine::kRuleSets) return RuleSet::kVersion10;
  // A View outside the log claims the newest version, even while the cluster runs an older one.
  if (engine::ReadEntrySettings(view).machine_version == engine::kBoundedWork)
    return RuleSet::kVersion10;
  const bool is_redis = engine::ReadClusterSettings(view).module_rules == "redis-8.8";
  return is_redis ? RuleSet::kRedis88 : RuleSet::kRelease03;
}

inline RuleSet RuleSetOf(const engine::Txn& txn) {
  if (txn.machine_version() < engine::kRuleSets) return RuleSet::kVersion10;
  const bool is_redis = engine::SettingsOf(txn).module_rules == "redis-8.8";
  return is_redis ? RuleSet::kRedis88 : RuleSet::kRelease03;
}

}  // namespace metastore::commands
