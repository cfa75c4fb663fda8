// Counts the write commands that a source has run, from INFO commandstats. A fenced server refuses
// them before they count, so a new count shows that it was opened, even if it is fenced again. Its
// replication offset cannot show that, because expiry, pings and Sentinel's messages also move it.
#pragma once

#include <string>

#include "features/migration/cli/cutover/deployment.h"

namespace metastore::migration {

// Two sums over all masters, each followed by a semicolon. The second is that of the commands with
// which a rollback copies data, and the first that of all others. Empty if a master does not
// answer.
std::string ReadWriteCounts(const Deployment& source);

}  // namespace metastore::migration
