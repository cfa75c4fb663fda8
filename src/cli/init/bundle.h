// Writes the directory of `metaStore init`: the CA, the password and one directory for each host.
#pragma once

#include <string>

#include "base/status.h"
#include "cli/init/plan.h"

namespace metastore::init {

// `directory` must not exist. Only its owner can read what is written, and a failure removes it.
// The plan must be valid.
Status WriteBundle(const Plan& plan, const std::string& directory);

}  // namespace metastore::init
