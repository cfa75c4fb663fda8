// The subcommands. Those of features are in their FeatureSpec.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace metastore::cli {

class CommandLine;

struct Subcommand {
  const char* name;
  const char* summary;  // for the list of subcommands
  const char* usage;    // the start of its help; the flags follow
  // Declares the flags, parses them, does the work and returns the exit code.
  int (*run)(CommandLine* line);
};

extern const Subcommand kInit, kDoctor, kStatus, kCheckConfig, kCheck, kNewCluster, kRotate, kRenew;

// Returns the exit code, or nothing if the first argument is not the name of a subcommand.
std::optional<int> RunSubcommand(const std::vector<std::string>& args);

// The program's usage, with a line for each subcommand.
std::string Overview();

}  // namespace metastore::cli
