// The options of eviction.
#pragma once

#include "config/options.h"

namespace metastore::eviction {

extern const server::OptionGroup kOptionGroup;

}  // namespace metastore::eviction
