// `metaStore compare`: verifies that two servers hold the same data.
#pragma once

#include <string>
#include <vector>

namespace metastore {

// Takes the arguments after the subcommand's name, and returns the exit code.
int CompareMain(const std::vector<std::string>& args);

}  // namespace metastore
