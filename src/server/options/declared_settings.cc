#include "server/options/declared_settings.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "commands/core/command_table.h"
#include "config/config.h"
#include "config/loader.h"
#include "config/option_values.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "engine/core/propagated_names.h"
#include "machine/settings_item.h"

namespace metastore::server {
namespace {

using replica::SettingsAction;

// The first entry of a new cluster sets its version.
constexpr int64_t kAwaitVersionNs = 500'000'000;

engine::SettingValues KnownAtVersion(engine::SettingValues values, uint8_t version) {
  std::erase_if(values, [version](const auto& value) {
    return engine::ClusterSettingVersion(value.first) > version;
  });
  return values;
}

bool IsDeclarable(const OptionSpec& option) {
  return option.change == OptionChange::kClusterWide || option.change == OptionChange::kPropagated;
}

}  // namespace

uint8_t ClusterOptionsVersion(const Command& command, commands::Args args) {
  uint8_t version = 0;
  for (size_t i = 2; command.spec->Has(commands::Trait::kSetsOptions) && i < args.size(); i += 2) {
    const OptionSpec* option = FindOption(args[i]);
    if (option == nullptr || option->change != OptionChange::kClusterWide) continue;
    version = std::max(version, engine::ClusterSettingVersion(option->name));
  }
  return version;
}

DeclaredSettings::DeclaredSettings(const Config* config, raft::NodeId node)
    : config_(config),
      node_(node),
      inherits_(engine::HasOwn(config->settings()->data_dir, engine::Part::kNewCluster)) {
  for (const auto& [option, in_file] : config->loaded().given) {
    if (!IsDeclarable(*option)) continue;
    declared_.emplace(option->name, FormatValue(*option, config->loaded().settings));
  }
}

uint8_t DeclaredSettings::NeededVersion() const {
  uint8_t version = 0;
  for (const auto& [name, value] : declared_) {
    version = std::max(version, engine::ClusterSettingVersion(name));
  }
  return version;
}

bool DeclaredSettings::Store(replica::Replica* replica, int64_t now_ns) {
  const MutexLock lock(mutex_);
  if (stored_) return true;
  const uint8_t version = replica->interest().machine_version();
  if (version < NeededVersion()) {
    if (await_version_until_ns_ == 0) {
      await_version_until_ns_ = now_ns + kAwaitVersionNs;
      log::info("the declared cluster-wide options apply once all members run this version");
      replica::BatchBuilder nothing;
      nothing.Add(replica::ItemKind::kExpire, /*protocol=*/2, /*db=*/0, {});
      replica->Submit(replica::kNoLane, /*ticket=*/0, nothing.Take(), 1);
    }
    if (now_ns < await_version_until_ns_) return false;
    if (inherits_ || version == stored_at_version_) return true;
  }
  // During an upgrade, an option that is too new must not hold back the others.
  const engine::SettingValues known = KnownAtVersion(declared_, version);
  const std::unique_ptr<engine::View> view = replica->NewView();
  if (inherits_ && !DropInherited(replica, *view, now_ns)) return false;
  if (replica::DeclarationOf(*view, node_) == known) {
    if (known.size() == declared_.size()) WarnOfOverrides(*view);
    stored_at_version_ = version;
    submit_at_ns_ = 0;
    stored_ = known.size() == declared_.size();
    return true;
  }
  if (MaySubmit(now_ns)) {
    replica->Submit(replica::kNoLane, /*ticket=*/0,
                    SettingsBatch(SettingsAction::kDeclare, node_, known), 1);
  }
  return false;
}

void DeclaredSettings::Load(const engine::View& view) {
  engine::ReadClusterSettings(view);
  for (const raft::NodeId node : replica::DeclaringNodes(view)) replica::DeclarationOf(view, node);
}

bool DeclaredSettings::DropInherited(replica::Replica* replica, const engine::View& view,
                                     int64_t now_ns) {
  std::string items;
  uint32_t count = 0;
  engine::SettingValues former;
  for (const raft::NodeId node : replica::DeclaringNodes(view)) {
    if (node == replica::kFormerCluster) continue;
    engine::SettingValues kept = replica::DeclarationOf(view, node);
    former.insert(kept.begin(), kept.end());
    const size_t before = kept.size();
    for (auto it = kept.begin(); it != kept.end();) {
      it = node == node_ && declared_.contains(it->first) ? std::next(it) : kept.erase(it);
    }
    if (kept.size() == before) continue;
    items += SettingsBatch(SettingsAction::kRecord, node, kept);
    ++count;
  }
  if (count > 0) {
    former.merge(replica::DeclarationOf(view, replica::kFormerCluster));
    for (const auto& [name, value] : replica::DeclarationOf(view, node_)) {
      if (declared_.contains(name)) former.erase(name);
    }
    items += SettingsBatch(SettingsAction::kRecord, replica::kFormerCluster, former);
    ++count;
    if (MaySubmit(now_ns)) replica->Submit(replica::kNoLane, /*ticket=*/0, std::move(items), count);
    return false;
  }
  for (const auto& [name, value] : engine::ReadSettingValues(view, engine::kClusterSettingsKey)) {
    if (declared_.contains(name) || engine::IsStampName(name)) continue;
    log::info("keeping {} '{}' of the former cluster", name, value);
  }
  inherits_ = false;
  submit_at_ns_ = 0;
  Status removed = engine::RemoveOwn(config_->settings()->data_dir, engine::Part::kNewCluster);
  if (removed.ok()) removed = engine::SyncDirectory(config_->settings()->data_dir);
  if (!removed.ok()) log::warn("{}", removed.message());
  return true;
}

bool DeclaredSettings::MaySubmit(int64_t now_ns) {
  if (now_ns < submit_at_ns_) return false;
  submit_at_ns_ = now_ns + config_->settings()->request_timeout_ms * 1'000'000;
  return true;
}

void DeclaredSettings::WarnOfOverrides(const engine::View& view) const {
  const Settings in_force =
      WithClusterSettings(*config_->settings(), engine::ReadClusterSettings(view));
  for (const auto& [name, value] : declared_) {
    if (FormatValue(*FindOption(name), in_force) == value) continue;
    log::warn(
        "the declared value of {} is not in force: the cluster has refused or changed it; use "
        "CONFIG SET, or update this node's configuration",
        name);
  }
}

engine::ClusterSettings DeclaredSettings::Expected(const engine::View& view) {
  engine::ClusterSettings settings = engine::ReadClusterSettings(view);
  const engine::SettingValues before = replica::DeclarationOf(view, node_);
  const MutexLock lock(mutex_);
  for (const auto& [name, value] : declared_) {
    if (!before.contains(name) || before.at(name) != value) settings.Set(name, value);
  }
  return settings;
}

void DeclaredSettings::OnRewrite(replica::Replica* replica, const engine::ClusterSettings& saved) {
  const Settings now = WithClusterSettings(*config_->settings(), saved);
  const Settings defaults = Defaults();
  const auto& given = config_->loaded().given;
  const MutexLock lock(mutex_);
  const engine::SettingValues before = declared_;
  for (const OptionSpec& option : Options()) {
    const bool overrides_file = given.contains(&option) && !given.at(&option);
    if (!IsDeclarable(option) || overrides_file) continue;
    const std::string name(option.name), value = FormatValue(option, now);
    const bool is_added = value != FormatValue(option, defaults) && name != replica::kModuleRules;
    if (declared_.contains(name) || is_added) declared_[name] = value;
  }
  if (declared_ == before || !stored_at_version_) return;
  const uint8_t version = replica->interest().machine_version();
  const engine::SettingValues known = KnownAtVersion(declared_, version);
  if (known.size() != declared_.size()) stored_ = false;
  if (known == KnownAtVersion(before, version)) return;
  replica->Submit(replica::kNoLane, /*ticket=*/0,
                  SettingsBatch(SettingsAction::kRecord, node_, known), 1);
}

}  // namespace metastore::server
