// `metaStore status`: fetches /-/status.txt from a running node and prints it.
#pragma once

#include <string>
#include <vector>

namespace metastore {

// Takes the arguments after "status" and returns the exit code.
int StatusMain(const std::vector<std::string>& args);

}  // namespace metastore
