// The options of the indexes.
#pragma once

#include <cstdint>

#include "config/options.h"

namespace metastore::search {

struct OptionValues {
  int64_t memory_bytes = 0;
};

extern const server::OptionGroup kOptionGroup;

}  // namespace metastore::search
