// LeasePromise: keeps the length of this node's promise to leaders (raft::Message::promise_ticks)
// on disk, so that a restart with a shorter election-timeout does not cut an open promise short.
// Raft role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/parse.h"

namespace metastore::replica {

// In the log store: the ticks, in decimal.
inline constexpr char kPromiseRecord[] = "promise";

class LeasePromise {
 public:
  LeasePromise(const std::optional<std::string>& record, int ticks) : ticks_(ticks) {
    if (record) CHECK(ParseInt64(*record, &recorded_ticks_));
  }

  int recorded_ticks() const { return static_cast<int>(recorded_ticks_); }

  // The record to write after this run has lasted `elapsed_ticks`, if any. The one for 0 must be
  // durable before the node answers a heartbeat.
  std::optional<std::string> NextRecord(int64_t elapsed_ticks) {
    const int64_t needed =
        elapsed_ticks > recorded_ticks_ ? ticks_ : std::max(ticks_, recorded_ticks_);
    if (needed == recorded_ticks_) return std::nullopt;
    recorded_ticks_ = needed;
    return std::to_string(needed);
  }

 private:
  const int64_t ticks_;
  int64_t recorded_ticks_ = 0;
};

}  // namespace metastore::replica
