// Whether this node is cut off from the cluster. Clients that only listen would never notice, so
// their connections are ended then. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "config/config.h"
#include "server/node/server.h"

namespace metastore::server {

// An ordinary failover ends well within this time, however short request-timeout is.
inline int64_t CutOffAfterMs(Server& server) {
  return std::max<int64_t>(5000, server.config().settings()->request_timeout_ms);
}

// True if its reads time out, or if stalled connections keep entries or its writes from passing.
inline bool IsCutOff(Server& server) {
  const replica::Freshness& freshness = server.replica().freshness();
  const int64_t after_ms = CutOffAfterMs(server);
  const std::optional<int64_t> stale_ms = freshness.StalenessMs(server.clock().BootNs());
  return (freshness.timed_out() && stale_ms.value_or(after_ms) >= after_ms) ||
         server.replica().Info().unserved_ns / 1'000'000 >= after_ms;
}

}  // namespace metastore::server
