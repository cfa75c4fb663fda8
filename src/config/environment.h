// Options from the environment: METASTORE_DATA_DIR sets data-dir, and METASTORE_REQUIREPASS_FILE
// names a file that holds the value of requirepass. METASTORE_DEFAULT_DATA_DIR sets only the
// default, which a configuration file overrides. Other programs use the prefix too, Kubernetes
// among them, so an unknown variable is not an error.
#pragma once

#include <string>
#include <vector>

#include "config/options.h"
#include "config/removed_options.h"

namespace metastore::server {

struct Environment {
  struct Value {
    const OptionSpec* option = nullptr;
    std::string variable;
    std::string text;
  };
  struct Removed {
    const RemovedOption* option = nullptr;
    std::string variable;
    std::string text;
  };
  std::string config_file;  // METASTORE_CONFIG
  std::vector<Value> values;
  std::vector<Value> defaults;
  std::vector<Removed> removed;
  std::vector<std::string> unknown;  // names that deserve a warning
  std::vector<std::string> errors;   // these never quote a value
};

// The variables of this process, each as NAME=value.
std::vector<std::string> ProcessVariables();

// A variable with an empty value counts as unset.
Environment ReadEnvironment(const std::vector<std::string>& variables);

// "METASTORE_DATA_DIR" for data-dir.
std::string VariableOf(const OptionSpec& option);

}  // namespace metastore::server
