// The cluster-wide options of ONCE. The defaults are constants of the state machine.
#pragma once

#include <cstdint>

namespace metastore::coordination {

struct SharedValues {
  int64_t retention_seconds = 300;
  int64_t max_bytes = 256 << 20;
};

}  // namespace metastore::coordination
