// StandbyLink: one standby's connection, as its sender, its I/O loop and the reports share it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

namespace metastore::migration {

struct StandbyLink {
  uint64_t session_id = 0;
  std::string address;
  std::string name;  // in the roster; empty for a tool such as redis-cli
  std::atomic<uint64_t> acknowledged{0};
  std::atomic<uint64_t> acknowledgements{0};
  std::atomic<uint64_t> sent{0};  // the offset; 0 until it has its snapshot

  // Under the service's mutex: the end of the stream at the last time when the standby had caught
  // up with the end before.
  uint64_t goal = 0;
  std::chrono::steady_clock::time_point goal_set_at = std::chrono::steady_clock::now();
};

}  // namespace metastore::migration
