#include "config/removed_options.h"

#include <fmt/format.h>

#include "base/parse.h"
#include "config/option_values.h"

namespace metastore::server {
namespace {

constexpr RemovedOption kRemovedOptions[] = {
    {"defaults", "0.8", "CHANGELOG.md lists the options that keep the older behaviour"},
    {"announce-role", "raft", "point the load balancer at balancer-port instead"},
    {"cluster-keyspace-events", "own", "subscribe on every master, or use cluster-slots leader"},
    {"http-own-hosts-only", "yes", "list the node's other names in http-allowed-hosts"},
    {"module-rules", "redis-8.8", "CHANGELOG.md lists what changes for JSON and search"},
    {"http-members-at-root", "no", "members change only under /-/members/ID", true},
};

}  // namespace

Result<std::string> RemovedOption::Check(std::string_view value) const {
  bool yes = false;
  if (ParseBool(value, &yes)) value = yes ? "yes" : "no";
  if (EqualsIgnoreCase(value, kept_value)) return std::string();
  std::string message =
      fmt::format("'{}' was removed and is always {}, so delete it; {}", name, kept_value, remedy);
  if (only_warns && yes) return message;
  return Status::InvalidArgument(std::move(message));
}

const RemovedOption* FindRemovedOption(std::string_view name) {
  for (const RemovedOption& option : kRemovedOptions) {
    if (EqualsIgnoreCase(option.name, name)) return &option;
  }
  return nullptr;
}

}  // namespace metastore::server
