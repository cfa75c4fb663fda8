#include "config/settings.h"

#include <algorithm>
#include <utility>

#include "base/cores.h"
#include "base/text/encodings.h"
#include "base/text/operator_text.h"
#include "config/memory_total.h"
#include "config/options.h"
#include "machine/feature_spec.h"
#include "machine/membership_change.h"
#include "machine/topology.h"

namespace metastore::server {
namespace {

constexpr size_t kMaxZoneBytes = 128;

constexpr int64_t kFirstRedisPort = 6379;
constexpr size_t kMaxClusterSecrets = 4;

Status Bad(std::string why) { return Status::InvalidArgument(std::move(why)); }

// Addresses are compared as they are written, so none ends in a slash.
bool IsPeerUrl(const std::string& url) {
  std::string host;
  uint16_t port;
  return replica::SplitUrl(url, &host, &port) && url.back() != '/';
}

types::EncodingLimits EncodingLimitsOf(const Settings& settings) {
  types::EncodingLimits limits;
  limits.hash_max_listpack_entries = static_cast<uint64_t>(settings.hash_max_listpack_entries);
  limits.hash_max_listpack_value = static_cast<uint64_t>(settings.hash_max_listpack_value);
  limits.set_max_intset_entries = static_cast<uint64_t>(settings.set_max_intset_entries);
  limits.set_max_listpack_entries = static_cast<uint64_t>(settings.set_max_listpack_entries);
  limits.set_max_listpack_value = static_cast<uint64_t>(settings.set_max_listpack_value);
  limits.zset_max_listpack_entries = static_cast<uint64_t>(settings.zset_max_listpack_entries);
  limits.zset_max_listpack_value = static_cast<uint64_t>(settings.zset_max_listpack_value);
  limits.list_max_listpack_size = settings.list_max_listpack_size;
  return limits;
}

Status CheckTogether(const Settings& s) {
  std::string errors;
  const auto refuse = [&errors](const std::string& why) {
    if (errors.find(why) == errors.npos) errors += (errors.empty() ? "" : "\n") + why;
  };
  int64_t members = static_cast<int64_t>(s.cluster.size());
  if (members > kMaxMembers) {
    return Bad("cluster: at most " + std::to_string(kMaxMembers) + " members");
  }
  for (const std::string& url : s.cluster) {
    if (!IsPeerUrl(url)) refuse("cluster: '" + url + "' is not of the form http://host:port");
    if (std::count(s.cluster.begin(), s.cluster.end(), url) != 1) {
      refuse("cluster: " + url + " is listed twice");
    }
  }
  if (!s.join_url().empty()) {
    if (!IsPeerUrl(s.join_url())) {
      refuse("join: '" + s.join + "' is neither yes, no nor of the form http://host:port");
    } else if (!IsPeerUrl(s.peer_url)) {
      refuse("join " + s.join + " needs peer-url, this node's own http://host:port");
    }
  } else if (s.id > members) {
    refuse("id " + std::to_string(s.id) + " has no address: cluster names " +
           std::to_string(members) + (members == 1 ? " member" : " members"));
  }
  if (s.cluster_secrets.size() > kMaxClusterSecrets) {
    refuse("cluster-secret: at most " + std::to_string(kMaxClusterSecrets) + " secrets");
  }
  if (std::count(s.cluster_secrets.begin(), s.cluster_secrets.end(), "") != 0) {
    refuse("cluster-secret must not be empty; write none for generated secrets");
  }
  if (s.unixsocketperm.size() > 4 ||
      s.unixsocketperm.find_first_not_of("01234567") != std::string::npos) {
    refuse("unixsocketperm: '" + s.unixsocketperm + "' is not an octal mode such as 770");
  }
  if (s.redis_port == s.http_port) {
    refuse("port and redis-port are both " + std::to_string(s.http_port));
  }
  if (s.tls_port == s.http_port || (s.tls_port == s.redis_port && s.tls_port != 0)) {
    refuse("tls-port and " + std::string(s.tls_port == s.http_port ? "port" : "redis-port") +
           " are both " + std::to_string(s.tls_port));
  }
  for (const auto& [name, port] :
       {std::pair("port", s.http_port), std::pair("redis-port", s.redis_port),
        std::pair("tls-port", s.tls_port)}) {
    const std::string both = std::string(name) + " are both " + std::to_string(port);
    if (port != 0 && port == s.sentinel_port) refuse("sentinel-port and " + both);
    if (port != 0 && port == s.balancer_port) refuse("balancer-port and " + both);
  }
  if (s.balancer_port != 0 && s.balancer_port == s.sentinel_port) {
    refuse("balancer-port and sentinel-port are both " + std::to_string(s.sentinel_port));
  }
  if (!s.cluster_announce_ip.empty() && !replica::IsClientHost(s.cluster_announce_ip)) {
    refuse("cluster-announce-ip: '" + s.cluster_announce_ip + "' is not a valid host");
  }
  if (!ParseNamedLimits(s.user_max_connections, ParseUint64))
    refuse("user-max-connections: write USER=NUMBER for each user, as in shop=100 mail=20");
  if (!ParseNamedLimits(s.user_max_rate, ParseUint64))
    refuse("user-max-rate: write USER=NUMBER for each user, as in shop=5000 mail=200");
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->options == nullptr || spec->options->check == nullptr) continue;
    if (const std::string_view why = spec->options->check(s); !why.empty())
      refuse(std::string(why));
  }
  if (!s.restore_from.empty() && s.joins()) refuse("restore-from needs cluster instead of join");
  if (!s.restore_until.empty()) {
    if (s.restore_from.empty()) refuse("restore-until needs restore-from");
    const Status point = LogPoint::Parse(s.restore_until).status();
    if (!point.ok()) refuse("restore-until: " + point.message());
  }
  if (s.node_memory_bytes != 0 && s.node_memory_bytes < kMinNodeMemoryBytes) {
    refuse("node-memory must be at least 128mb, or auto");
  }
  if (s.sentinel_master_name.empty()) refuse("sentinel-master-name must not be empty");
  if (s.availability_zone.size() > kMaxZoneBytes ||
      PrintableAscii(s.availability_zone) != s.availability_zone) {
    refuse("availability-zone must be at most 128 characters of printable ASCII");
  }
  if (s.election_timeout_ms < 2 * s.heartbeat_interval_ms) {
    refuse("election-timeout must be at least twice heartbeat-interval");
  }
  if (s.lease_margin_ms >= s.election_timeout_ms) {
    refuse("lease-margin must be less than election-timeout");
  }
  if (s.cluster_strict && !s.cluster_enabled) {
    refuse("cluster-strict needs cluster-enabled; set 'cluster-enabled yes' first");
  }
  return errors.empty() ? Status::Ok() : Bad(errors);
}

}  // namespace

Settings Derive(Settings settings) {
  if (settings.data_dir.empty()) {
    settings.data_dir = "data/" + std::to_string(settings.id);
    // The id is not known yet.
    std::string host;
    uint16_t port;
    if (!settings.join_url().empty() && replica::SplitUrl(settings.peer_url, &host, &port)) {
      settings.data_dir = "data/" + host + "-" + std::to_string(port);
    }
  }
  // The threads start once, and CONFIG SET comes here again.
  static const int64_t cores = AvailableCores();
  if (settings.io_threads == 0) settings.io_threads = IoThreadsFor(cores);
  const bool has_other_way = settings.tls_port != 0 || !settings.unixsocket.empty();
  if (settings.redis_port == -1 || (settings.redis_port == 0 && !has_other_way)) {
    settings.redis_port = kFirstRedisPort + settings.id - 1;
  }
  if (settings.cluster_announce_port == 0) settings.cluster_announce_port = settings.redis_port;
  if (settings.cluster_announce_tls_port == 0) {
    settings.cluster_announce_tls_port = settings.tls_port;
  }
  settings.encoding = EncodingLimitsOf(settings);
  const auto limits_of = [](const std::vector<std::string>& words) {
    return ParseNamedLimits(words, ParseUint64).value_or(NamedLimits());
  };
  settings.connections_of_users = limits_of(settings.user_max_connections);
  settings.rates_of_users = limits_of(settings.user_max_rate);
  settings.script = script::Limits{static_cast<uint64_t>(settings.script_steps),
                                   static_cast<uint64_t>(settings.script_memory_bytes)}
                        .Within(static_cast<uint64_t>(settings.command_memory_bytes));
  if (settings.read_consistency == "local") {
    const int64_t bound_ms = settings.read_max_staleness_ms;
    settings.max_staleness = bound_ms < 0 ? kAnyStaleness : static_cast<MaxStaleness>(bound_ms);
  }
  settings.needs_shard_map = settings.cluster_enabled && settings.cluster_slots == "assigned";
  settings.is_client_memory_auto = IsAuto(settings, &Settings::client_memory_bytes);
  settings.large_request_memory_bytes = LargeRequestBytes(settings);
  return settings;
}

Result<Settings> Complete(Settings written) {
  Settings settings = Derive(std::move(written));
  RETURN_IF_ERROR(CheckTogether(settings));
  return settings;
}

}  // namespace metastore::server
