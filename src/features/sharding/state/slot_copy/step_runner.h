// Applies a kStepsItem (steps.h) to the hidden slots of the incoming move.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "machine/feature.h"

namespace metastore::sharding {

// Steps that follow a gap, or that do not fit into the entry, are left for the source to resend. A
// step that fails ends the move.
Result<std::string> ApplySteps(replica::Host& host, std::string_view request);

}  // namespace metastore::sharding
