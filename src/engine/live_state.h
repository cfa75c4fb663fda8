// The state in the data directory of a node, without opening it for writing.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace metastore::engine {

// The directory of the live generation. It also verifies the small files that only a start reads.
Result<std::string> FindLiveState(const std::string& data_directory);
// kCorruption if the state lacks the entry `index`. Call it before Engine::Open, because RocksDB
// takes a truncated MANIFEST for an older one and deletes the files that it does not list.
Status CheckLiveStateReaches(const std::string& data_directory, uint64_t index);

// Moves a complete checkpoint into the data directory and makes it the live generation, in one
// atomic step. Engine::Open then removes the former one.
Status ReplaceLiveState(const std::string& data_directory, const std::string& checkpoint);

}  // namespace metastore::engine
