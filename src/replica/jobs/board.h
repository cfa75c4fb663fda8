// Board: what the Scheduler publishes for the other threads of its node.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <string_view>

namespace metastore::replica::jobs {

struct Board {
  struct Row {
    std::string_view job;
    std::atomic<uint64_t> backlog{0};
  };

  std::deque<Row> rows;  // one for each job, added before other threads start
  // New writes wait until this monotonic time. It passes even if the scheduler is stuck.
  std::atomic<int64_t> hold_writes_until_ns{0};
  std::atomic<int64_t> throttled_ns{0};  // the sum of all holds
};

}  // namespace metastore::replica::jobs
