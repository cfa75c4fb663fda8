// `metaStore check --from`: verifies every stored file and the continuity of the log archive, then
// restores the latest state into a temporary directory and checks its records.
#pragma once

#include <cstdint>

#include "cli/tools/check.h"
#include "features/backup/cli/restore.h"

namespace metastore::backup {

struct CheckBackupOptions {
  RestoreSource source;
  bool checksums_only = false;  // skips the restore, and needs no disk space
  uint64_t findings_per_kind = 10;
};

// Prints and returns what CheckDataDirectory does.
int CheckBackup(const CheckBackupOptions& options, const replica::PrintLine& print,
                const replica::PrintLine& progress);

}  // namespace metastore::backup
