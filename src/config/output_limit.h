// A value that both Settings and Limits hold.
#pragma once

#include <cstdint>

namespace metastore::server {

// One class of client-output-buffer-limit. 0: no limit.
struct OutputLimit {
  uint64_t hard_bytes = 0;
  uint64_t soft_bytes = 0;
  int64_t soft_s = 0;
  friend bool operator==(const OutputLimit&, const OutputLimit&) = default;
};

}  // namespace metastore::server
