// The cluster-wide options of the change stream. The defaults are constants of the state machine.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace metastore::changes {

struct SharedValues {
  std::vector<std::string> keys;
  bool values = false;
  int64_t max_value_bytes = 64 << 10;
  int64_t maxlen = 1'000'000;
  int64_t max_bytes = 1 << 30;
};

}  // namespace metastore::changes
