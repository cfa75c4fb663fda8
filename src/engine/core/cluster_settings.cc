#include "engine/core/cluster_settings.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/coding.h"
#include "base/parse.h"
#include "engine/core/propagated_names.h"
#include "engine/core/txn.h"

namespace metastore::engine {
namespace {

struct Field {
  std::string_view name;
  uint8_t machine_version;
  std::variant<int64_t ClusterSettings::*, bool ClusterSettings::*, std::string ClusterSettings::*,
               std::vector<std::string> ClusterSettings::*>
      member;
};

constexpr Field kFields[] = {
    {"maxmemory", kCurrentRedis, &ClusterSettings::maxmemory_bytes},
    {"maxmemory-policy", kCurrentRedis, &ClusterSettings::maxmemory_policy},
    {"maxmemory-samples", kCurrentRedis, &ClusterSettings::maxmemory_samples},
    {"lfu-log-factor", kCurrentRedis, &ClusterSettings::lfu_log_factor},
    {"lfu-decay-time", kCurrentRedis, &ClusterSettings::lfu_decay_minutes},
    {"stream-idmp-duration", kCurrentRedis, &ClusterSettings::stream_idmp_duration_seconds},
    {"stream-idmp-maxsize", kCurrentRedis, &ClusterSettings::stream_idmp_maxsize},
    {"once-retention", kCoordination, &ClusterSettings::once_retention_seconds},
    {"once-max-bytes", kCoordination, &ClusterSettings::once_max_bytes},
    {"change-stream", kCoordination, &ClusterSettings::change_stream},
    {"change-stream-keys", kCoordination, &ClusterSettings::change_stream_keys},
    {"change-stream-values", kCoordination, &ClusterSettings::change_stream_values},
    {"change-stream-max-value", kCoordination, &ClusterSettings::change_stream_max_value_bytes},
    {"change-stream-maxlen", kCoordination, &ClusterSettings::change_stream_maxlen},
    {"change-stream-max-bytes", kBoundedWork, &ClusterSettings::change_stream_max_bytes},
    {"cluster-strict", kBoundedWork, &ClusterSettings::cluster_strict},
    {"read-only", kReadOnlyOption, &ClusterSettings::read_only},
    {"module-rules", kRuleSets, &ClusterSettings::module_rules},
    {"search-default-dialect", kExactAggregates, &ClusterSettings::search_default_dialect},
};

// The state stores these as text for the nodes, and no replicated result depends on them.
constexpr std::string_view kPropagatedNames[] = {
    "notify-keyspace-events",
    "client-scope",
    "timeout",
    "tcp-keepalive",
    "client-output-buffer-limit",
    "client-query-buffer-limit",
    "proto-max-bulk-len",
    "active-expire",
    "shard-move-batch",
    "shard-move-rate",
    "script-steps",
    "script-memory",
    "hash-max-listpack-entries",
    "hash-max-listpack-value",
    "set-max-intset-entries",
    "set-max-listpack-entries",
    "set-max-listpack-value",
    "zset-max-listpack-entries",
    "zset-max-listpack-value",
    "list-max-listpack-size",
    "list-compress-depth",
    "stream-node-max-bytes",
    "stream-node-max-entries",
    "hll-sparse-max-bytes",
    "cluster-enabled",
};

constexpr char kStampSuffix = '@';
// Far beyond any clock, and low enough that raising a stamp cannot overflow.
constexpr int64_t kMaxStamp = int64_t{1} << 62;

std::string StampName(std::string_view option) { return std::string(option) + kStampSuffix; }

const Field* FindField(std::string_view name) {
  const Field* found = std::ranges::find(kFields, name, &Field::name);
  return found == std::end(kFields) ? nullptr : found;
}

bool Parse(std::string_view text, int64_t* value) {
  int64_t number = 0;
  if (!ParseInt64(text, &number) || number < 0) return false;
  *value = number;
  return true;
}

bool Parse(std::string_view text, bool* value) {
  if (text != "yes" && text != "no") return false;
  *value = text == "yes";
  return true;
}

bool Parse(std::string_view text, std::string* value) {
  *value = text;
  return true;
}

bool Parse(std::string_view text, std::vector<std::string>* words) {
  words->clear();
  while (!text.empty()) {
    words->emplace_back(text.substr(0, text.find(' ')));
    text.remove_prefix(std::min(words->back().size() + 1, text.size()));
  }
  return true;
}

}  // namespace

bool IsPropagatedSetting(std::string_view name) {
  return std::ranges::count(kPropagatedNames, name) != 0;
}

std::span<const std::string_view> PropagatedSettingNames() { return kPropagatedNames; }

bool IsStampName(std::string_view name) {
  return name.ends_with(kStampSuffix) && IsPropagatedSetting(name.substr(0, name.size() - 1));
}

int64_t StampOf(const SettingValues& values, std::string_view option) {
  const auto found = values.find(StampName(option));
  int64_t stamp = 0;
  return found != values.end() && Parse(found->second, &stamp) ? stamp : 0;
}

void SetStamp(std::string_view option, int64_t stamp, SettingValues* values) {
  (*values)[StampName(option)] = std::to_string(std::min(stamp, kMaxStamp));
}

void EraseStamp(std::string_view option, SettingValues* values) {
  values->erase(StampName(option));
}

bool ClusterSettings::Set(std::string_view name, std::string_view value) {
  if (value.size() > kMaxClusterSettingBytes) return false;
  if (IsPropagatedSetting(name)) return true;
  if (int64_t stamp = 0; IsStampName(name)) return Parse(value, &stamp) && stamp <= kMaxStamp;
  const Field* field = FindField(name);
  return field != nullptr &&
         std::visit([&](auto member) { return Parse(value, &(this->*member)); }, field->member);
}

uint8_t ClusterSettingVersion(std::string_view name) {
  if (IsPropagatedSetting(name) || IsStampName(name)) {
    return name.starts_with("cluster-enabled") ? kLiveConversion : kBoundedWork;
  }
  const Field* field = FindField(name);
  return field == nullptr ? 0 : field->machine_version;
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
