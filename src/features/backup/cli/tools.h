// The subcommands for backups, and their check in `metaStore doctor`.
#pragma once

#include <vector>

#include "cli/doctor/checks.h"
#include "cli/subcommands/table.h"

namespace metastore::cli {
extern const Subcommand kCheckWithBackups, kBackup, kRestore, kLog;
}

namespace metastore::backup {
void JudgeBackups(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts);
}
