// The state in the data directory of a node that has not opened it.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::engine {

// VerifyCheckpoint for the live generation.
Status VerifyLiveState(const std::string& data_directory, std::string_view suspicion);

// Moves a complete checkpoint into the data directory and makes it the live generation, in one
// atomic step. Engine::Open then removes the former one.
Status ReplaceLiveState(const std::string& data_directory, const std::string& checkpoint);

}  // namespace metastore::engine
