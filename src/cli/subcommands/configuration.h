// The arguments of a node, and `metaStore check-config`, which takes the same. They follow the
// syntax of redis-server (config/flags.h), so they do not go through CommandLine.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"

namespace metastore::cli {

// Prints the errors, and returns the exit code.
int RefuseConfiguration(const Status& status);

// Returns the exit code if it has printed the help, the version or errors.
std::optional<int> ReadConfiguration(const std::vector<std::string>& args,
                                     std::unique_ptr<server::Config>* config);

}  // namespace metastore::cli
