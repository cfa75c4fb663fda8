// Resubmitter: for a starting node that proposes its declarations until it finds them in the state.
// It gets no reply, so it sends the same batch again after request-timeout.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "server/node/server.h"

namespace metastore::server {

class Resubmitter {
 public:
  // Whether to send these items now. If so, it counts them as sent.
  bool IsDue(Server& server, const std::string& items) {
    const int64_t now_ns = server.clock().BootNs();
    if (items == last_items_ && now_ns < again_at_ns_) return false;
    last_items_ = items;
    again_at_ns_ = now_ns + server.settings()->request_timeout_ms * 1'000'000;
    return true;
  }
  bool Submit(Server& server, std::string items, uint32_t count) {
    if (!IsDue(server, items)) return false;
    server.replica().Submit(replica::kNoLane, /*ticket=*/0, std::move(items), count);
    return true;
  }
  // The version rises only with an entry, so an idle cluster may support more than it shows.
  bool SubmitNothing(Server& server) {
    replica::BatchBuilder nothing;
    nothing.Add(replica::ItemKind::kExpire, /*protocol=*/2, /*db=*/0, {});
    return Submit(server, nothing.Take(), 1);
  }

 private:
  std::string last_items_;
  int64_t again_at_ns_ = 0;
};

}  // namespace metastore::server
