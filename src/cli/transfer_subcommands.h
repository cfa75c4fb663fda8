// The command lines of `metaStore import` and `metaStore export`; see subcommands.h.
#pragma once

#include <string>
#include <vector>

namespace metastore {

int ImportMain(const std::vector<std::string>& args);
int ExportMain(const std::vector<std::string>& args);

}  // namespace metastore
