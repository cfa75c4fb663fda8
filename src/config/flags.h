// The command line of a node: --help, --version, a file and a flag for each option.
#pragma once

#include <string>
#include <vector>

#include "config/loader.h"

namespace metastore::server {

struct Flags {
  std::string text;         // what --help or --version asks for: print it and stop
  std::string config_file;  // "": none
  Dialect dialect = Dialect::kNative;
  std::string input;  // lines in Redis's dialect from standard input, which follow the file
  std::vector<Directive> directives;
  std::vector<std::string> errors;
  bool obeys_daemonize = false;
};

// An optional file in Redis's dialect, then `--name value` or `--name=value`. A switch may stand
// without a value, and a list may take several. The arguments are without the program's name.
// With Dialect::kRedis, --port is the Redis port, and a repeated flag overrides the earlier one.
Flags ParseFlags(const std::vector<std::string>& arguments, Dialect of_flags = Dialect::kNative);

}  // namespace metastore::server
