#include "engine/core/cluster_settings.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/propagated_names.h"
#include "engine/core/stored_option.h"
#include "engine/core/txn.h"

namespace metastore::engine {
namespace {

constexpr char kStampSuffix = '@';
// Far beyond any clock, and low enough that raising a stamp cannot overflow.
constexpr int64_t kMaxStamp = int64_t{1} << 62;

std::string StampName(std::string_view option) { return std::string(option) + kStampSuffix; }

const StoredOption* FindStored(std::string_view name) {
  const std::span<const StoredOption> options = StoredOptions();
  const auto found = std::ranges::find(options, name, &StoredOption::name);
  return found == options.end() ? nullptr : &*found;
}

}  // namespace

bool IsPropagatedSetting(std::string_view name) {
  const StoredOption* option = FindStored(name);
  return option != nullptr && option->set == nullptr;
}

bool IsStampName(std::string_view name) {
  return name.ends_with(kStampSuffix) && IsPropagatedSetting(name.substr(0, name.size() - 1));
}

int64_t StampOf(const SettingValues& values, std::string_view option) {
  const auto found = values.find(StampName(option));
  int64_t stamp = 0;
  return found != values.end() && ParseStored(found->second, &stamp) ? stamp : 0;
}

void SetStamp(std::string_view option, int64_t stamp, SettingValues* values) {
  (*values)[StampName(option)] = std::to_string(std::min(stamp, kMaxStamp));
}

bool ClusterSettings::Set(std::string_view name, std::string_view value) {
  if (value.size() > kMaxClusterSettingBytes) return false;
  if (int64_t stamp = 0; IsStampName(name)) return ParseStored(value, &stamp) && stamp <= kMaxStamp;
  const StoredOption* option = FindStored(name);
  return option != nullptr && (option->set == nullptr || option->set(value, this));
}

uint8_t ClusterSettingVersion(std::string_view name) {
  if (IsStampName(name)) name.remove_suffix(1);
  const StoredOption* option = FindStored(name);
  return option == nullptr ? 0 : option->machine_version;
}

std::string EncodeSettingValues(const SettingValues& values) {
  std::string record;
  for (const auto& [name, value] : values) {
    PutBytes(&record, name);
    PutBytes(&record, value);
  }
  return record;
}

std::optional<SettingValues> DecodeSettingValues(std::string_view record) {
  SettingValues values;
  ClusterSettings trial;
  for (std::string_view name, value; !record.empty(); values.emplace(name, value)) {
    if (!TakeBytes(&record, &name) || !TakeBytes(&record, &value) || !trial.Set(name, value)) {
      return std::nullopt;
    }
  }
  return values;
}

SettingValues KnownAtVersion(SettingValues values, uint8_t version) {
  std::erase_if(values, [version](const auto& value) {
    return ClusterSettingVersion(value.first) > version;
  });
  return values;
}

SettingValues ReadSettingValues(const View& view, std::string_view system_key) {
  std::string record;
  if (!view.Get(Family::kSystem, system_key, &record)) return {};
  std::optional<SettingValues> values = DecodeSettingValues(record);
  CHECK_MSG(values.has_value(), "the stored cluster-wide options are damaged");
  return std::move(*values);
}

ClusterSettings ReadClusterSettings(const View& view) {
  ClusterSettings settings;
  for (const auto& [name, value] : ReadSettingValues(view, kClusterSettingsKey)) {
    settings.Set(name, value);
  }
  return settings;
}

const ClusterSettings& SettingsOf(const Txn& txn) { return txn.Attached<ClusterSettings>(); }

void LoadClusterSettings(Txn& txn) { txn.Attached<ClusterSettings>() = ReadClusterSettings(txn); }

}  // namespace metastore::engine
