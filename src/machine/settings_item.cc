#include "machine/settings_item.h"

#include <algorithm>
#include <vector>

#include "base/coding.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/propagated_names.h"
#include "engine/core/released_versions.h"
#include "engine/core/stored_option.h"
#include "engine/core/system_keys.h"
#include "machine/batch.h"
#include "machine/feature.h"
#include "machine/routing/strict_setting.h"
#include "machine/shards/copy.h"
#include "raft/membership.h"

namespace metastore::replica {

using engine::SettingValues;

namespace {

std::string DeclarationKey(raft::NodeId node) {
  std::string key(engine::kClusterSettingsKey);
  PutBig64(&key, node);
  return key;
}

void Store(engine::Txn& txn, std::string_view key, const SettingValues& values) {
  if (values.empty()) return txn.Delete(engine::Family::kSystem, key);
  txn.Put(engine::Family::kSystem, key, engine::EncodeSettingValues(values));
}

bool Holds(const SettingValues& values, const std::string& name, const std::string& value) {
  const auto found = values.find(name);
  return found != values.end() && found->second == value;
}

// A value with a stamp replaces only an older one.
void SetValues(const SettingValues& given, SettingValues* values) {
  for (const auto& [name, value] : given) {
    if (engine::IsStampName(name)) continue;
    if (const int64_t stamp = engine::StampOf(given, name); stamp != 0) {
      if (stamp <= engine::StampOf(*values, name)) continue;
      engine::SetStamp(name, stamp, values);
    }
    (*values)[name] = value;
  }
}

// Lists are joined, so that each member keeps the names that it admitted.
void Fill(const SettingValues& given, SettingValues* values) {
  for (const auto& [name, value] : given) {
    const auto [stored, is_first] = values->emplace(name, value);
    const auto option =
        std::ranges::find(engine::StoredOptions(), name, &engine::StoredOption::name);
    if (is_first || option == engine::StoredOptions().end() || !option->is_list) continue;
    std::string& list = stored->second;
    for (const std::string& word : SplitAtAny(value, " ")) {
      if (std::ranges::count(SplitAtAny(list, " "), word) > 0) continue;
      if (list.size() + word.size() >= engine::kMaxClusterSettingBytes) break;
      list += (list.empty() ? "" : " ") + word;
    }
  }
}

// A declaration that replaces the value of a CONFIG SET also outranks those that are still pending.
void RenewStamp(const engine::Txn& txn, const std::string& name, SettingValues* values) {
  const int64_t stamp = engine::StampOf(*values, name);
  if (stamp != 0) engine::SetStamp(name, std::max(stamp + 1, txn.wall_ms()), values);
}

// Also deletes the declarations of former members.
std::vector<SettingValues> OtherDeclarations(engine::Txn& txn, const raft::Membership* members,
                                             raft::NodeId node) {
  std::vector<SettingValues> others;
  for (const raft::NodeId other : DeclaringNodes(txn)) {
    if (other == node || other == kFormerCluster) continue;
    if (members == nullptr || raft::IsMember(*members, other)) {
      others.push_back(DeclarationOf(txn, other));
    } else {
      Store(txn, DeclarationKey(other), {});
    }
  }
  return others;
}

void Declare(engine::Txn& txn, const raft::Membership* members, raft::NodeId node,
             const SettingValues& declared, SettingValues* values) {
  const SettingValues before = DeclarationOf(txn, node);
  const std::vector<SettingValues> others = OtherDeclarations(txn, members, node);
  const auto others_declare = [&](const std::string& name, const std::string& value) {
    return std::ranges::any_of(others,
                               [&](const auto& other) { return Holds(other, name, value); });
  };
  // Before, a joining node declared too, and an option could stay with each node.
  const bool is_edit = txn.machine_version() >= engine::kOneConfiguration;
  SettingValues inherited;
  if (txn.machine_version() >= engine::kBoundedWork) inherited = DeclarationOf(txn, kFormerCluster);
  const size_t inherited_count = inherited.size();
  for (const auto& [name, value] : declared) {
    const bool known = before.contains(name) ? Holds(before, name, value)
                                             : Holds(inherited, name, value) ||
                                                   (!is_edit && others_declare(name, value));
    const bool is_per_node =
        !is_edit && engine::IsPropagatedSetting(name) && !values->contains(name);
    if (!known && !is_per_node) {
      (*values)[name] = value;
      RenewStamp(txn, name, values);
    }
    inherited.erase(name);
  }
  if (inherited.size() != inherited_count) Store(txn, DeclarationKey(kFormerCluster), inherited);
  // A value returns to the default when its last declaration is removed.
  for (const auto& [name, value] : before) {
    if (name == engine::kModuleRules) continue;
    if (!declared.contains(name) && Holds(*values, name, value) && !others_declare(name, value)) {
      values->erase(name);
      RenewStamp(txn, name, values);
    }
  }
}

}  // namespace

std::string SettingsBatch(SettingsAction action, raft::NodeId node, const SettingValues& values) {
  const std::string letter(1, static_cast<char>(action));
  std::string id;
  PutBig64(&id, node);
  const std::string encoded = engine::EncodeSettingValues(values);
  const std::string_view args[] = {letter, id, encoded};
  BatchBuilder batch;
  batch.Add(ItemKind::kSettings, /*protocol=*/2, /*db=*/0, args);
  return batch.Take();
}

SettingValues DeclarationOf(const engine::View& view, raft::NodeId node) {
  return engine::ReadSettingValues(view, DeclarationKey(node));
}

std::vector<raft::NodeId> DeclaringNodes(const engine::View& view) {
  std::vector<raft::NodeId> nodes;
  const std::string first = DeclarationKey(0);
  const auto it = view.NewIterator(engine::Family::kSystem, first,
                                   engine::PrefixEnd(engine::kClusterSettingsKey));
  for (it->Seek(first); it->Valid(); it->Next()) nodes.push_back(ReadBig64(&it->key()[1]));
  return nodes;
}

void StartWithRedisRules(engine::Txn& txn) {
  SettingValues values = engine::ReadSettingValues(txn, engine::kClusterSettingsKey);
  values[std::string(engine::kModuleRules)] = engine::kRedisRules;
  Store(txn, engine::kClusterSettingsKey, values);
  engine::LoadClusterSettings(txn);
}

Status CheckSettingsItem(commands::Args args) {
  const bool valid = args.size() == 3 &&
                     (args[0] == "s" || args[0] == "d" || args[0] == "r" || args[0] == "f") &&
                     args[1].size() == sizeof(uint64_t) && engine::DecodeSettingValues(args[2]);
  return valid ? Status::Ok() : Status::Corruption("an invalid change of cluster-wide options");
}

Status ApplySettingsItem(engine::Txn& txn, commands::Args args, const raft::Membership* members) {
  const auto action = static_cast<SettingsAction>(args[0][0]);
  const raft::NodeId node = ReadBig64(args[1].data());
  const SettingValues given = *engine::DecodeSettingValues(args[2]);
  SettingValues values = engine::ReadSettingValues(txn, engine::kClusterSettingsKey);
  for (const auto& [name, value] : given) {
    if (engine::ClusterSettingVersion(name) > txn.machine_version()) {
      return commands::errors::Refused(
          resp::Cause::kNeedsUpgrade,
          "'" + name + "' needs a newer state machine: upgrade all members first");
    }
  }
  // Shard 0 decides the values of all shards. The others only record what their members declare.
  const bool decides = shards::CopyRoleOf(txn) != shards::CopyRole::kCopy;
  const bool is_of_node = action == SettingsAction::kDeclare || action == SettingsAction::kRecord;
  if (!is_of_node && !decides) return shards::NotTheOriginal();
  if (action == SettingsAction::kSet) SetValues(given, &values);
  if (action == SettingsAction::kFill) Fill(given, &values);
  if (action == SettingsAction::kDeclare && decides) Declare(txn, members, node, given, &values);
  // A declaration still stores its other options.
  if (Status strict = routing::GuardStrictSetting(txn, &values); !strict.ok()) {
    if (action == SettingsAction::kSet) return strict;
  }
  Status usable;
  for (const Feature* feature : Features()) {
    if (usable.ok()) usable = feature->CheckSettings(txn, values);
  }
  // The node serves only once its declaration is stored, even if it is refused.
  if (is_of_node && (usable.ok() || txn.machine_version() >= engine::kOneConfiguration)) {
    Store(txn, DeclarationKey(node), given);
  }
  RETURN_IF_ERROR(usable);
  Store(txn, engine::kClusterSettingsKey, values);
  engine::LoadClusterSettings(txn);
  return Status::Ok();
}

}  // namespace metastore::replica
