// The leader's replication connection to one source. It keeps no state of its own: each attempt
// starts at the position in the log, so a reconnect and a leader change are the same thing.
#pragma once

#include <cstddef>

#include "features/migration/node/sources.h"

namespace metastore::migration {

// Follows the source, and reconnects, until it is cancelled or the import has failed.
void RunLink(const ImportNode& node, const Plan& plan, size_t source,
             const client::Cancelled& cancelled);

}  // namespace metastore::migration
