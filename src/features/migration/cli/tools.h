// The subcommands that move and compare data.
#pragma once

#include "cli/subcommands/table.h"

namespace metastore::cli {
extern const Subcommand kMigrate, kImport, kExport, kCompare;
}
