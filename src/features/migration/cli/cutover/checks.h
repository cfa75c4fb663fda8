// What is checked before an import and before its cutover. Findings that do not prevent them are
// warnings.
#pragma once

#include <set>
#include <string>

#include "features/migration/cli/cutover/deployment.h"
#include "features/migration/cli/cutover/info_text.h"
#include "features/migration/cli/cutover/target.h"

namespace metastore::migration {

// Fails unless the server is a metaStore node.
Status CheckTarget(Remote* target);

// Fails if the data cannot be imported. Warns of what the applications will miss on the target.
Status CheckSource(const Deployment& source, Remote* target, bool skips_unsupported);

// Returns warnings of the search indexes that an import which has caught up did not create.
std::set<std::string> CheckIndexes(const Deployment& source, const TargetState& state,
                                   Remote* target);

// For a rollback: fails if the source would refuse a library of the cluster, or evict keys as soon
// as it is a master.
Status CheckSourceCanHold(const Deployment& source, const client::Endpoint& cluster);

}  // namespace metastore::migration
