// What is checked before a migration changes anything. Findings that do not prevent it are printed
// as warnings.
#pragma once

#include "features/migration/cli/cutover/deployment.h"
#include "features/migration/cli/cutover/info_text.h"

namespace metastore::cutover {

// Fails unless the server is a metaStore node.
Status CheckTarget(Remote* target);

// Fails if the data cannot be imported. Warns of what the applications will miss on the target.
Status CheckSource(const Deployment& source, Remote* target);

}  // namespace metastore::cutover
