// The options that should have the same value on every node and are neither replicated nor
// negotiated. A difference loses no data, but clients would see behaviour that depends on the node
// or on the leader, so peers compare them (replica/peers/peer_reports.h).
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "config/settings.h"

namespace metastore::server {

// Each as "name value".
inline std::vector<std::string> SharedOptions(const Settings& settings) {
  const auto yes_no = [](bool value) { return std::string(value ? "yes" : "no"); };
  return {
      "active-expire " + yes_no(settings.active_expire),
      "cluster-enabled " + yes_no(settings.cluster_enabled),
      "cluster-slots " + settings.cluster_slots,
      "election-timeout " + std::to_string(settings.election_timeout_ms),
      "proto-max-bulk-len " + std::to_string(settings.proto_max_bulk_bytes),
      // The password itself never leaves the node.
      "requirepass " + yes_no(!settings.requirepass.empty()),
      // Releases have 256 MB as their default, and must not differ from this one's.
      "script-memory " + std::to_string(std::min<int64_t>(settings.script_memory_bytes, 256 << 20)),
      "script-steps " + std::to_string(settings.script_steps),
      "sentinel-master-name " + settings.sentinel_master_name,
  };
}

}  // namespace metastore::server
