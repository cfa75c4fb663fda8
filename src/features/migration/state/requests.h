// Applies the requests of steps.h. Apply role.
#pragma once

#include <string>

#include "base/status.h"
#include "features/migration/state/records.h"
#include "features/migration/state/step_runner.h"

namespace metastore::migration {

// Appends one RESP2 reply. Malformed bytes give an error reply, on every replica alike.
void ApplyRequest(const ApplyContext& context, commands::Args args, std::string* out);

// Whether REPLICAOF NO ONE would leave complete data; if not, its error reply.
Status CheckCutover(const Import& current);

}  // namespace metastore::migration
