// The options that applications depend on. They are not copied, because the same value can mean
// something else on the target: maxmemory there limits the logical size of the data.
#pragma once

#include "features/migration/cli/cutover/deployment.h"

namespace metastore::migration {

// Prints a warning for each one that differs, with the command that sets it on the target.
void WarnOfSettings(const Deployment& source, Remote* target);

}  // namespace metastore::migration
