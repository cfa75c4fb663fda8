// The options of ONCE.
#pragma once

#include "config/options.h"

namespace metastore::coordination {

extern const server::OptionGroup kOptionGroup;

}  // namespace metastore::coordination
