// Settings: the values of all options as one plain value, which components read directly. The rows
// in option_rows.inc declare the members, with their meanings and defaults.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/values_by_type.h"
#include "config/named_limits.h"
#include "config/output_limit.h"
#include "config/staleness.h"
#include "engine/core/cluster_settings.h"
#include "script/arena.h"
#include "types/core/encoding.h"

namespace metastore::server {

inline constexpr int64_t kMaxMembers = 64;
inline constexpr int64_t kMinNodeMemoryBytes = 128 << 20;
// Of a node that was told no other one.
inline constexpr char kDefaultPeerUrl[] = "http://127.0.0.1:9021";

struct OutputLimits {
  OutputLimit normal;
  OutputLimit replica;  // kept for configurations written for Redis: no client is a replica
  OutputLimit pubsub;
  friend bool operator==(const OutputLimits&, const OutputLimits&) = default;
};

enum class OptionType : uint8_t {
  kInteger,
  kMemory,         // bytes; "64mb" and the like are understood
  kMemoryOrShare,  // the same, or "10%" of what the process may use
  kBool,           // yes, no
  kText,
  kSwitch,  // text; a flag without a value means yes
  kChoice,  // one of `choices`
  kList,    // words; a flag may separate them by commas
  kOutputLimits,
  kNotifyClasses,  // letters of classes of keyspace notifications
};

// Its type is that of the member that holds an option.
template <OptionType kType>
auto ZeroValue() {
  using enum OptionType;
  if constexpr (kType == kBool) {
    return false;
  } else if constexpr (kType == kText || kType == kSwitch || kType == kChoice) {
    return std::string();
  } else if constexpr (kType == kList) {
    return std::vector<std::string>();
  } else if constexpr (kType == kOutputLimits) {
    return OutputLimits();
  } else {
    return int64_t{0};
  }
}

// Options of the cluster have the values that are in force on this node.
struct Settings : engine::ClusterSettings {
#define OPTION(member, name, type, ...) decltype(ZeroValue<OptionType::type>()) member = {};
#define SHARED_OPTION(...)
#include "config/option_rows.inc"
#undef OPTION
#undef SHARED_OPTION
  int64_t usage_table_bytes = 0;  // an option of eviction, whose `auto` is shared out with the rest

  // The values of a feature's options, in a struct of that feature (kOwn in options.h).
  template <class Values>
  const Values& Of() const {
    return of_features.Get<Values>();
  }
  ValuesByType of_features;
  // The sizes that were given as `auto` or a percentage, as written, by the name of their option.
  std::map<std::string_view, std::string> relative_sizes;
  // Derived from user-max-connections and user-max-rate.
  NamedLimits connections_of_users, rates_of_users;
  bool id_is_set = false;  // otherwise the node finds its id at start

  bool joins() const { return !join.empty() && join != "no"; }
  // The member to ask for an id; empty: this node has been given one.
  std::string join_url() const { return join == "yes" || join == "no" ? "" : join; }
  bool UsesTls() const { return tls_port != 0 || tls_http || tls_cluster; }
  bool HasSentinelPort() const { return sentinel_port != 0; }
  // The guards that Redis clients meet before a login. Every other port must respect them.
  bool RequiresCertificates() const {
    return redis_port == 0 && tls_port != 0 && tls_auth_clients == "yes";
  }
  bool HasOnlyUnixSocket() const { return redis_port == 0 && tls_port == 0 && !unixsocket.empty(); }

  // What follows from several options, or is too costly to compute for each command. Derive sets
  // it.
  types::EncodingLimits encoding;
  script::Limits script;
  MaxStaleness max_staleness = kLinearizable;
  bool needs_shard_map = false;  // no key is served until the group has been added as a shard
  bool is_client_memory_auto = false;
  // What the one client whose turn it is may hold beside maxmemory-clients (net/input_turns.h).
  uint64_t large_request_memory_bytes = 0;
};

// The value of a threshold of SLOWLOG or COMMANDLOG, where a negative one is never reached.
inline int64_t Threshold(int64_t value, int64_t factor = 1) {
  return value < 0 ? INT64_MAX : value * factor;
}

// What `written` amounts to: defaults that depend on other options are filled in. A port of 0 then
// means that there is none.
Settings Derive(Settings written);
// The same, with an error where values do not fit together; its message is for an operator.
Result<Settings> Complete(Settings written);

}  // namespace metastore::server
