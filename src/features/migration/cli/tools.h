// The subcommands that move and compare data.
#pragma once

#include "cli/doctor/checks.h"
#include "cli/subcommands/table.h"

namespace metastore::migration {
extern const cli::Subcommand kMigrate, kImport, kExport, kCompare;

void JudgeLibraries(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts);
}  // namespace metastore::migration
