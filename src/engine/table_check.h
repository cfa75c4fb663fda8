// Verifies a table file without opening its database.
#pragma once

#include <string>

#include "base/status.h"
#include "disk/direct_reader.h"

namespace metastore::engine {

// Reads every block, and holds only the table's index and filter in memory. kCorruption means that
// the file is damaged, short, missing or unreadable.
Status VerifyTable(const std::string& path, const ReadRules& rules = {});

}  // namespace metastore::engine
