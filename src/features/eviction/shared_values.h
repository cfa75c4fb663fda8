// The cluster-wide options of eviction. The defaults are constants of the state machine.
#pragma once

#include <cstdint>

namespace metastore::eviction {

struct SharedValues {
  int64_t samples = 5;
  int64_t lfu_log_factor = 10;
  int64_t lfu_decay_minutes = 1;
};

}  // namespace metastore::eviction
