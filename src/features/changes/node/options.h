// The options of the change stream.
#pragma once

#include "config/options.h"

namespace metastore::changes {

extern const server::OptionGroup kOptionGroup;

}  // namespace metastore::changes
