#include "machine/routing/strict_setting.h"

#include <algorithm>
#include <string>

#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "machine/shards/shard_map.h"

namespace metastore::routing {
namespace {

using commands::errors::Custom;

constexpr char kOption[] = "cluster-strict";

Status CheckTurnOn(const engine::Txn& txn) {
  for (size_t db = 1; db < engine::kDatabases; ++db) {
    if (txn.Counts(txn.databases().prefix[db]).keys == 0) continue;
    return Custom("ERR cluster-strict needs empty databases 1 to 15, but database " +
                  std::to_string(db) + " has keys; a script can SELECT it and move or delete them");
  }
  return Status::Ok();
}

// Backups, restores and exports of a group with a map rely on its slot states, so the map is
// deleted together with them.
Status CheckTurnOff(const engine::Txn& txn) {
  const engine::SlotStates* const states = engine::SlotStatesOf(txn);
  const bool owns_all =
      states == nullptr || states->In(engine::SlotState::kOwned) == SlotSet::All();
  const std::optional<shards::ShardMap> map = owns_all ? shards::ReadShardMap(txn) : std::nullopt;
  const auto is_gone = [](const shards::Shard& shard) {
    return shard.id == shards::kFirstShard || shard.status == shards::ShardStatus::kRemoved;
  };
  const bool is_alone =
      !map || (txn.machine_version() >= engine::kShardRepairs && map->own == shards::kFirstShard &&
               std::ranges::all_of(map->shards, is_gone));
  if (!owns_all || !is_alone) {
    return Custom("ERR cluster-strict cannot be turned off once a shard has been added");
  }
  const auto was_replaced = [](const shards::Shard& shard) {
    return shard.id != shards::kFirstShard && shard.incarnation > 0;
  };
  if (!map || std::ranges::none_of(map->shards, was_replaced)) return Status::Ok();
  return Custom(
      "ERR cluster-strict cannot be turned off after another shard was given up or restored, "
      "because "
      "only the shard map stops its old members if they return");
}

}  // namespace

Status GuardStrictSetting(const engine::Txn& txn, engine::SettingValues* values) {
  const bool before = engine::SettingsOf(txn).cluster_strict;
  const auto value = values->find(kOption);
  if (before == (value != values->end() && value->second == "yes")) return Status::Ok();
  Status allowed = before ? CheckTurnOff(txn) : CheckTurnOn(txn);
  if (!allowed.ok()) (*values)[kOption] = before ? "yes" : "no";
  return allowed;
}

}  // namespace metastore::routing
