// Plan: the cluster that `metaStore init` is asked to describe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"

namespace metastore::init {

inline constexpr size_t kMaxHosts = 15;

struct Plan {
  std::vector<std::string> hosts;         // node 1 first
  std::vector<std::string> shared_names;  // in every certificate, such as a load balancer's
  std::string more_options;               // lines for the end of each configuration
  // Paths on the nodes.
  std::string config_dir = "/etc/metastore";
  std::string data_dir = "/var/lib/metastore/data";
  std::string backup_dir = "/var/lib/metastore/backup";
  uint64_t tls_port = 6379;
  uint64_t peer_port = 12379;
  uint64_t http_port = 12380;
};

// The names and paths of a valid plan need no quoting in a configuration file, a shell script, a
// systemd unit or a certificate.
Status Validate(const Plan& plan);

}  // namespace metastore::init
