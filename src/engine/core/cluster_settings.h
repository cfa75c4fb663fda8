// The options that have one value for the whole cluster. They are replicated state: CONFIG SET and
// the configuration file change them through the log, always between two commands. Apply calls
// SettingsOf, which reads no record; other threads call ReadClusterSettings.
//
// The record holds every option whose row says OfCluster. Only those that replicated code reads
// have a member here, or in a struct of their feature. The members' defaults are constants of the
// state machine.
//
//   Family::kSystem 'e' := (name:bytes value:bytes)*      sorted; values as CONFIG GET shows them
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/values_by_type.h"
#include "engine/core/system_keys.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Txn;

inline constexpr size_t kMaxClusterSettingBytes = 16 << 10;

// Stored like an option, once first values have been given. Without it the record may lack options
// that the members still take from their own files.
inline constexpr std::string_view kFirstValuesMark = "first-values";

// An option up to 0.8.0. Where the record lacks it, the cluster has run 0.3.0 and has those rules
// for JSON and search, until the first values set it to kRedisRules.
inline constexpr std::string_view kModuleRules = "module-rules";
inline constexpr std::string_view kRedisRules = "redis-8.8";

inline constexpr std::string_view kStreamKeyError =
    "ERR the change stream cannot be deleted, replaced, appended to or given a TTL while it is on, "
    "so the command had no effect. Use XTRIM, or first CONFIG SET change-stream \"\"";

struct ClusterSettings {
  int64_t maxmemory_bytes = 0;
  std::string maxmemory_policy = "noeviction";
  std::vector<std::string> maxmemory_databases;
  // What that list says, but only in settings that are read from the state.
  std::array<int64_t, kDatabases> database_limit_bytes = {};
  uint32_t limited_databases = 0;  // a bit for each
  int64_t stream_idmp_duration_seconds = 100;
  int64_t stream_idmp_maxsize = 100;
  std::string change_stream;  // empty: off
  bool cluster_strict = false;
  bool read_only = false;
  std::string module_rules = "0.3.0";

  // The values that only one feature reads, in a struct of that feature.
  template <class Values>
  const Values& Shared() const {
    if constexpr (std::is_same_v<Values, ClusterSettings>) {
      return *this;
    } else {
      return shared_of_features.Get<Values>();
    }
  }
  template <class Values>
  Values& EditShared() {
    if constexpr (std::is_same_v<Values, ClusterSettings>) {
      return *this;
    } else {
      return shared_of_features.Edit<Values>();
    }
  }
  ValuesByType shared_of_features;

  // False, without effect, for an unknown name or a value of the wrong type.
  bool Set(std::string_view name, std::string_view value);
};

// The state-machine version that introduced the option, or 0 if the log never holds it.
uint8_t ClusterSettingVersion(std::string_view name);
// Whether only nodes read the option. Up to version 15 such options had stamps.
bool IsPropagatedSetting(std::string_view name);

using SettingValues = std::map<std::string, std::string, std::less<>>;
std::string EncodeSettingValues(const SettingValues& values);
std::optional<SettingValues> DecodeSettingValues(std::string_view record);
// Without the options that are newer than this state-machine version.
SettingValues KnownAtVersion(SettingValues values, uint8_t version);
// Empty if the system record is absent.
SettingValues ReadSettingValues(const View& view, std::string_view system_key);

ClusterSettings ReadClusterSettings(const View& view);
// The values that the last LoadClusterSettings read.
const ClusterSettings& SettingsOf(const Txn& txn);
void LoadClusterSettings(Txn& txn);

}  // namespace metastore::engine
