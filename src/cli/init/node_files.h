// The text files that `metaStore init` writes for a node. The plan must be valid.
#pragma once

#include <string>

#include "cli/init/plan.h"

namespace metastore::init {

struct Secrets {
  std::string cluster_secret;
  std::string password;
  std::string monitor_password;
};

// HOST:PORT, with brackets around an IPv6 address.
std::string Address(const std::string& host, uint64_t port);
std::string ListenOptions(const std::string& host, uint64_t peer_port);

// The value of the option `cluster`.
std::string ClusterList(const Plan& plan);
// `index` is the node's position in plan.hosts.
std::string NodeConfiguration(const Plan& plan, size_t index, const Secrets& secrets);
std::string PrometheusConfiguration(const Plan& plan);
std::string InstallScript(const Plan& plan);

}  // namespace metastore::init
