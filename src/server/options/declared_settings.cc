#include "server/options/declared_settings.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text/encodings.h"
#include "commands/core/command_table.h"
#include "config/config.h"
#include "config/loader.h"
#include "config/option_values.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "engine/core/released_versions.h"
#include "machine/settings_item.h"

namespace metastore::server {
namespace {

using engine::kFirstValuesMark;
using engine::SettingValues;
using replica::SettingsAction;

constexpr int64_t kAwaitVersionNs = 500'000'000;

bool HasValue(const SettingValues& values, std::string_view name, std::string_view value) {
  const auto found = values.find(name);
  return found != values.end() && found->second == value;
}

std::string DefaultOf(const OptionSpec& option) {
  static const auto* const defaults = new Settings(Defaults());
  return FormatValue(option, *defaults);
}

bool IsStrict(const OptionSpec& option, const Settings& settings) {
  const OptionChange& change = option.change;
  return !change.strict_value.empty() && FormatValue(option, settings) == change.strict_value &&
         (change.is_guard_used == nullptr || (settings.*change.is_guard_used)());
}

// Whether the option has a stored value that no node declares.
bool IsFromCommand(const engine::View& view, const SettingValues& stored, std::string_view name) {
  const auto value = stored.find(name);
  return value != stored.end() &&
         std::ranges::none_of(replica::DeclaringNodes(view), [&](raft::NodeId node) {
           return HasValue(replica::DeclarationOf(view, node), name, value->second);
         });
}

// The node's declaration, as if it also had the values that CONFIG SET has stored. Declaring the
// real one after it replaces or removes them.
SettingValues WithCommandValues(const engine::View& view, raft::NodeId node) {
  SettingValues values = replica::DeclarationOf(view, node);
  for (const auto& [name, value] : engine::ReadSettingValues(view, engine::kClusterSettingsKey)) {
    const OptionSpec* const option = FindOption(name);
    if (option == nullptr || !option->change.is_settable) continue;
    if (values.contains(name) || value != DefaultOf(*option)) values[name] = value;
  }
  return values;
}

}  // namespace

struct DeclaredSettings::Items {
  void Add(SettingsAction action, raft::NodeId node, const SettingValues& values) {
    bytes += SettingsBatch(action, node, values);
    ++count;
  }

  std::string bytes;
  uint32_t count = 0;
};

std::optional<uint8_t> ClusterOptionsVersion(const Command& command, commands::Args args) {
  std::optional<uint8_t> version;
  for (size_t i = 2; command.spec->Has(commands::Trait::kSetsOptions) && i < args.size(); i += 2) {
    const OptionSpec* option = FindOption(args[i]);
    if (option == nullptr || !option->change.is_of_cluster) continue;
    version = std::max(version.value_or(0), option->change.since);
  }
  return version;
}

DeclaredSettings::DeclaredSettings(Server* server, raft::NodeId node, Origin origin,
                                   const engine::View& state)
    : server_(*server),
      node_(node),
      is_restored_(engine::HasOwn(server->settings()->data_dir, engine::Part::kNewCluster)),
      declared_{{std::string(kFirstValuesMark), "yes"}} {
  const Loaded& loaded = server->config().loaded();
  origin_ = is_restored_                  ? Origin::kRestored
            : origin == Origin::kRestored ? Origin::kMember
                                          : origin;
  const SettingValues before = replica::DeclarationOf(state, node);
  has_given_first_values_ =
      !is_restored_ && origin_ != Origin::kJoined && before.contains(kFirstValuesMark);
  for (const auto& [option, in_file] : loaded.given) {
    if (option->change.since == 0) continue;
    const std::string value = FormatValue(*option, loaded.settings);
    declared_.emplace(option->name, value);
    if (origin_ != Origin::kRepaired && !HasValue(before, option->name, value))
      edited_.emplace(option->name);
  }
  // A CONFIG SET may be in the log that is yet to be applied.
  for (const OptionSpec& option : Options()) {
    if (origin_ == Origin::kStandIn && option.change.is_settable) edited_.emplace(option.name);
  }
  OnStored(engine::ReadSettingValues(state, engine::kClusterSettingsKey));
  server->replica().interest().SetSettingsListener(
      [this](const SettingValues& stored) { OnStored(stored); });
}

bool DeclaredSettings::Store() {
  const MutexLock store_lock(store_mutex_);
  const uint8_t version = server_.replica().interest().machine_version();
  if (version == stored_at_version_) return true;
  if (AwaitsVersion(version)) return false;
  Items items = NextItems(*server_.replica().NewView(), version);
  if (items.count > 0) {
    resubmitter_.Submit(server_, std::move(items.bytes), items.count);
    return false;
  }
  origin_ = Origin::kMember;
  stored_at_version_ = version;
  stored_ = version >= engine::kOneConfiguration;
  const MutexLock lock(mutex_);
  edited_.clear();
  has_given_first_values_ = stored_;
  PutInForce(values_);
  if (!std::exchange(is_rewritten_, false)) ReportOverrides(nullptr);
  return true;
}

bool DeclaredSettings::AwaitsVersion(uint8_t version) {
  if (stored_at_version_) return false;
  const uint8_t expected = server_.replica().Info().machine_version;
  if (expected <= version) return false;
  const int64_t now_ns = server_.clock().BootNs();
  if (await_version_until_ns_ == 0) await_version_until_ns_ = now_ns + kAwaitVersionNs;
  resubmitter_.SubmitNothing(server_);
  // A new cluster has no version before its first entry.
  return (version == 0 && expected == engine::kMachineVersion) || now_ns < await_version_until_ns_;
}

DeclaredSettings::Items DeclaredSettings::NextItems(const engine::View& view, uint8_t version) {
  // During an upgrade, an option that is too new must not hold back the others.
  const SettingValues declared = engine::KnownAtVersion(declared_, version);
  if (origin_ == Origin::kRestored) {
    if (Items items = DropInherited(view, declared); items.count > 0) return items;
    origin_ = Origin::kMember;
    const std::string directory = server_.settings()->data_dir;
    Status removed = engine::RemoveOwn(directory, engine::Part::kNewCluster);
    if (removed.ok()) removed = engine::SyncDirectory(directory);
    if (!removed.ok()) log::warn("{}", removed.message());
  }
  const SettingValues before = replica::DeclarationOf(view, node_);
  Items items;
  if (origin_ == Origin::kStandIn) {
    if (const SettingValues all = WithCommandValues(view, node_); all != before) {
      items.Add(SettingsAction::kRecord, node_, all);
      return items;
    }
    origin_ = Origin::kMember;
  }
  const bool is_first = declared.contains(kFirstValuesMark) && !before.contains(kFirstValuesMark);
  if (before == declared || (origin_ == Origin::kRepaired && !is_first)) return items;
  const SettingValues stored = engine::ReadSettingValues(view, engine::kClusterSettingsKey);
  // Commands may have changed the cluster since the other founders gave their values.
  const bool is_late = origin_ == Origin::kFounder && stored.contains(kFirstValuesMark);
  if (is_first && origin_ != Origin::kJoined) items = FirstValues(view, stored, is_late);
  const bool has_edits = origin_ != Origin::kJoined && !is_late && !is_rewritten_;
  items.Add(has_edits ? SettingsAction::kDeclare : SettingsAction::kRecord, node_, declared);
  return items;
}

// The stored declarations describe the files of another cluster. Dropping them leaves their values
// in force, as if CONFIG SET had set them.
DeclaredSettings::Items DeclaredSettings::DropInherited(const engine::View& view,
                                                        const SettingValues& declared) const {
  Items items;
  SettingValues repeated;
  SettingValues former;
  for (const raft::NodeId node : replica::DeclaringNodes(view)) {
    for (const auto& [name, value] : replica::DeclarationOf(view, node)) {
      const OptionSpec* const option = FindOption(name);
      if (option == nullptr) continue;
      if (HasValue(declared, name, value)) repeated[name] = value;
      // This start makes such a guard strict, so a later file must be able to change it.
      if (!declared.contains(name) && option->change.strict_value.empty())
        former.emplace(name, value);
    }
    if (node != node_ && node != replica::kFormerCluster)
      items.Add(SettingsAction::kRecord, node, {});
  }
  for (const auto& [node, kept] :
       {std::pair(node_, repeated), std::pair(replica::kFormerCluster, former)}) {
    if (kept != replica::DeclarationOf(view, node)) items.Add(SettingsAction::kRecord, node, kept);
  }
  return items;
}

// Until now this node had values of its own, which may also come from CONFIG SET.
DeclaredSettings::Items DeclaredSettings::FirstValues(const engine::View& view,
                                                      const SettingValues& stored,
                                                      bool is_late) const {
  const auto present = server_.settings();
  SettingValues before = replica::DeclarationOf(view, node_);
  SettingValues first = {{std::string(kFirstValuesMark), "yes"}};
  SettingValues strict = {{std::string(engine::kModuleRules), std::string(engine::kRedisRules)}};
  for (const OptionSpec& option : Options()) {
    const OptionChange& change = option.change;
    if (change.since == 0 || (option.StoredSetter() != nullptr && !is_late)) continue;
    const std::string value = FormatValue(option, *present);
    const bool is_guard = !change.strict_value.empty();
    // Filling leaves a stored value alone, but a backup may also be strict by default.
    const bool is_strict_in_backup = is_restored_ && stored.contains(kFirstValuesMark) &&
                                     is_guard && change.is_guard_used == nullptr &&
                                     change.strict_value == option.default_value;
    if (IsStrict(option, *present)) {
      if (!is_late || !IsFromCommand(view, stored, option.name)) strict.emplace(option.name, value);
    } else if (value != DefaultOf(option) && !is_strict_in_backup) {
      first.emplace(option.name, value);
    }
    // As an edit, the value would replace another node's strict one, or its list.
    const bool is_merged = is_guard || (option.type == OptionType::kList && !is_restored_);
    if (const auto own = declared_.find(option.name); is_merged && own != declared_.end())
      before.insert(*own);
  }
  Items items;
  items.Add(SettingsAction::kFill, raft::kNoNode, first);
  items.Add(SettingsAction::kSet, raft::kNoNode, strict);
  items.Add(SettingsAction::kRecord, node_, before);
  return items;
}

void DeclaredSettings::Load(const engine::View& view) {
  engine::ReadClusterSettings(view);
  for (const raft::NodeId node : replica::DeclaringNodes(view)) replica::DeclarationOf(view, node);
}

void DeclaredSettings::ReportOverrides(const Settings* before) const {
  const Loaded& loaded = server_.config().loaded();
  const auto present = server_.settings();
  for (const auto& [option, in_file] : loaded.given) {
    if (option->change.since == 0) continue;
    const std::string own = FormatValue(*option, loaded.settings);
    const std::string value = FormatValue(*option, *present);
    if (value == own || (before != nullptr && FormatValue(*option, *before) != own)) continue;
    log::warn("{} '{}' of this node's configuration is not applied: the cluster has '{}'; {}",
              option->name, PrintableAscii(own), PrintableAscii(value),
              option->change.is_settable
                  ? "use CONFIG SET, or update the configuration"
                  : "to apply it, start once without the option, then with it");
  }
}

void DeclaredSettings::OnRewrite(const Settings& saved) {
  const auto& given = server_.config().loaded().given;
  const MutexLock lock(store_mutex_);
  const SettingValues before = declared_;
  for (const OptionSpec& option : Options()) {
    const bool overrides_file = given.contains(&option) && !given.at(&option);
    if (option.change.since == 0 || !option.change.is_settable || overrides_file) continue;
    const std::string name(option.name);
    const std::string value = FormatValue(option, saved);
    if (declared_.contains(name) || value != DefaultOf(option)) declared_[name] = value;
  }
  if (declared_ == before || !stored_at_version_) return;
  // Store now records it, as often as it takes.
  is_rewritten_ = true;
  stored_at_version_.reset();
  stored_ = false;
}

void DeclaredSettings::OnStored(const SettingValues& stored) {
  const MutexLock lock(mutex_);
  const auto before = server_.settings();
  PutInForce(stored);
  values_ = stored;
  // Another founder or upgraded member may overrule this node after its own start.
  if (has_given_first_values_) ReportOverrides(before.get());
}

void DeclaredSettings::PutInForce(const SettingValues& stored) {
  server_.config().Change([&](Settings* settings) REQUIRES(mutex_) {
    for (const OptionSpec& option : Options()) {
      const std::optional<std::string> value = ValueInForce(option, *settings, stored);
      if (!value) continue;
      const Status set = SetValue(option, *value, settings);
      if (!set.ok()) log::warn("this node keeps its own {}: {}", option.name, set.message());
    }
    settings->cluster_enabled |= settings->cluster_strict;
  });
}

std::optional<std::string> DeclaredSettings::ValueInForce(const OptionSpec& option,
                                                          const Settings& present,
                                                          const SettingValues& stored) const {
  if (option.change.since == 0 || edited_.contains(option.name)) return std::nullopt;
  // Another member's first values must not replace those that this node has yet to give.
  const bool has_own_list = option.type == OptionType::kList && option.StoredSetter() == nullptr &&
                            !FormatValue(option, present).empty();
  if (!has_given_first_values_ && (IsStrict(option, present) || has_own_list)) return std::nullopt;
  if (const auto value = stored.find(option.name); value != stored.end()) return value->second;
  const bool is_decided = has_given_first_values_ && stored.contains(kFirstValuesMark);
  if (is_decided || option.StoredSetter() != nullptr) return DefaultOf(option);
  if (!values_.contains(option.name)) return std::nullopt;
  return FormatValue(option, server_.config().loaded().settings);
}

}  // namespace metastore::server
