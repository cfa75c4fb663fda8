// The subcommands for backups, and their check in `metaStore doctor`.
#pragma once

#include <vector>

#include "cli/doctor/checks.h"
#include "cli/subcommands/table.h"

namespace metastore::backup {

extern const cli::Subcommand kCheckWithBackups, kBackup, kRestore, kLog;

void JudgeBackups(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts);

}  // namespace metastore::backup
