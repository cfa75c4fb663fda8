// Imports files into a single node that is not running and has no history yet.
//
// The IMPORT commands run on a state machine in a scratch folder, and the node installs the result
// like a snapshot. After a failure or a crash, it therefore has all of the data or is still empty.
// Its log begins after those commands, so later members get the data as a snapshot too.
#pragma once

#include <string>

#include "engine/engine.h"
#include "features/migration/cli/transfer/import.h"
#include "wal/log_store.h"

namespace metastore::migration {

struct NewNode {
  bool IsEmpty() const;
  bool IsAlone() const { return log->start_membership().voters.size() == 1; }

  std::string directory;
  engine::Engine* engine = nullptr;
  engine::LogStore* log = nullptr;
  uint64_t command_memory_bytes = 0;  // 0: the default
};

// The node must be empty and alone. Returns a summary.
Result<std::string> ImportFirstState(const ImportOptions& options, const NewNode& node);

// The same for the directory that a refused start has left. Prints the summary.
Status ImportIntoDirectory(const ImportOptions& options, const std::string& directory);

}  // namespace metastore::migration
