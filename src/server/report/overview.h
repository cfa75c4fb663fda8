// Overview: what one node knows about itself and the cluster, for metrics and the status page.
// Collecting it sends nothing to peers, so it works without a quorum. Any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory.h"
#include "server/node/server.h"
#include "server/report/sections.h"

namespace metastore::server {

// Every member sends a report to every other once a second.
inline constexpr int64_t kPeerSilenceMs = 3000;
inline constexpr int64_t kCertificateWarningS = int64_t{14} * 86400;

struct MemberOverview {
  raft::NodeId id = 0;
  std::string peer_address;
  std::string_view role;
  bool up = true;
  // Committed entries missing from its log; unknown without a leader.
  std::optional<uint64_t> lag_entries;
};

struct CacheOverview {
  std::string_view name;
  int64_t capacity_bytes = 0;
  uint64_t bytes = 0;
  uint64_t hits = 0;
  uint64_t misses = 0;
};

struct Overview : Source {
  using Source::Source;

  int64_t now_s = 0;
  Report report;
  std::vector<MemberOverview> members;  // in id order, including this node
  std::vector<CacheOverview> caches;
  std::vector<engine::KeyCounts> databases;
  uint64_t disk_size_bytes = 0;  // 0: unknown
  uint64_t disk_free_bytes = 0;
  int64_t certificate_expiry_s = 0;  // 0 without TLS
  // Those of Raft, which make the node unhealthy, and warnings, which do not.
  std::vector<replica::Alarm> alarms;
};

Overview CollectOverview(Server& server);
// In Prometheus's text format.
std::string MetricsText(Server& server);

}  // namespace metastore::server
