// The command line of a node: --help, --version, --config and a flag for each option.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/status.h"
#include "config/options.h"

namespace metastore::server {

struct Flags {
  std::string text;         // what --help or --version asks for: print it and stop
  std::string config_file;  // "": none
  std::map<const OptionSpec*, std::string> values;
};

// `--name value` or `--name=value`; a switch may stand without a value. The arguments are without
// the program's name. The message of an error is one line for an operator.
Result<Flags> ParseFlags(const std::vector<std::string>& arguments);

// Takes the flags' values into `settings`; the others stay.
Status SetFromFlags(const Flags& flags, Settings* settings);

}  // namespace metastore::server
