// The key that an HTTP request target names: what follows the first slash of the path,
// percent-decoded, the query string included.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::net {

inline constexpr std::string_view kHealthRoute = "/-/health";
inline constexpr std::string_view kMetricsRoute = "/-/metrics";
inline constexpr std::string_view kLiveRoute = "/-/live";
inline constexpr std::string_view kReadyRoute = "/-/ready";
inline constexpr std::string_view kLeaderRoute = "/-/leader";
inline constexpr std::string_view kMayStopRoute = "/-/may-stop";
inline constexpr std::string_view kStatusRoute = "/-/status";
inline constexpr std::string_view kMembersPrefix = "/-/members/";
inline constexpr std::string_view kKeysRoute = "/-/keys";
inline constexpr std::string_view kCommandsRoute = "/-/commands";
inline constexpr std::string_view kOpenApiRoute = "/-/openapi.json";
// The number of alarms, in responses with status data.
inline constexpr std::string_view kAlarmsHeader = "MetaStore-Alarms";

struct HttpTarget {
  std::string_view route() const { return path.substr(0, path.find('?')); }
  std::string_view query() const { return route() == path ? "" : path.substr(route().size() + 1); }
  // These routes take query parameters and report errors in JSON.
  bool is_keys_api() const { return route() == kKeysRoute || route().starts_with("/-/keys/"); }
  // These take a bearer token too, and report errors as {"error": text}.
  bool is_commands() const {
    return route() == kCommandsRoute || route().starts_with("/-/commands/");
  }
  bool is_key() const { return is_keys_api() || !route().starts_with("/-/"); }
  // Open to every client, so their responses reveal nothing but the verdict.
  bool is_probe() const {
    return route() == kLiveRoute || route() == kReadyRoute || route() == kLeaderRoute ||
           route() == kMayStopRoute;
  }
  // Monitoring routes, which answer without a quorum.
  bool is_status() const {
    return is_probe() || route() == kHealthRoute || route() == kMetricsRoute ||
           route().starts_with(kStatusRoute);
  }

  std::string_view authority;  // only in an absolute target
  std::string_view path;       // includes the query string
};
HttpTarget SplitTarget(std::string_view target);
// Like SplitTarget, but "OPTIONS /", HAProxy's default check, stands for the readiness probe.
HttpTarget RoutedTarget(std::string_view method, std::string_view target);

// `target` as it stood in the request line: "/key", or absolute, "http://host/key". False when it
// has no path or a "%" is not followed by two hexadecimal digits.
bool KeyOfTarget(std::string_view target, std::string* key);
bool ParseMemberId(std::string_view text, uint64_t* id);

}  // namespace metastore::net
