// The subcommands. To add one, define its Subcommand in a file of this folder and list it here.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace metastore::cli {

// In the order of the help.
#define METASTORE_SUBCOMMANDS(X) \
  X(kInit)                       \
  X(kDoctor)                     \
  X(kStatus)                     \
  X(kShard)                      \
  X(kCheckConfig)                \
  X(kCheck)                      \
  X(kNewCluster)                 \
  X(kBackup)                     \
  X(kRestore)                    \
  X(kLog)                        \
  X(kMigrate)                    \
  X(kImport)                     \
  X(kExport)                     \
  X(kCompare)                    \
  X(kHelp)

class CommandLine;

struct Subcommand {
  const char* name;
  const char* summary;  // for the list of subcommands
  const char* usage;    // the start of its help; the flags follow
  // Declares the flags, parses them, does the work and returns the exit code.
  int (*run)(CommandLine* line);
};

#define METASTORE_DECLARE(subcommand) extern const Subcommand subcommand;
METASTORE_SUBCOMMANDS(METASTORE_DECLARE)
#undef METASTORE_DECLARE

// Returns the exit code, or nothing if the first argument is not the name of a subcommand.
std::optional<int> RunSubcommand(const std::vector<std::string>& args);

// The program's usage, with a line for each subcommand.
std::string Overview();

}  // namespace metastore::cli
