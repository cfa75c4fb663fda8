// What metaStore does beside serving, to the directory of a node that is stopped: `metaStore check`
// and `metaStore new-cluster`. Each function takes what stands behind the name on the command line,
// and returns the exit code.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"

namespace metastore {

inline constexpr int kExitBadFlags = 2;

// Prints each line of the message to standard error, and returns kExitBadFlags.
int RefuseConfiguration(const Status& status);

// Takes the arguments of a node, and validates them without starting it.
int CheckConfigMain(const std::vector<std::string>& args);
int CheckMain(const std::vector<std::string>& args);
int NewClusterMain(const std::vector<std::string>& args);

}  // namespace metastore
