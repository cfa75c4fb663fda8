// Module: a part of metaStore that stands in for a Redis module. It is linked into the server, and
// registers its commands and its data type through FeatureSpec::module.
#pragma once

#include <span>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::types {
class ModuleType;
}

namespace metastore::rdb {
class ModuleCodec;
}

namespace metastore::commands {

struct Module {
  std::string_view name;  // as MODULE LIST shows it
  std::span<const CommandSpec> commands;
  // Both are null if the module has no data type.
  const types::ModuleType* type = nullptr;
  const rdb::ModuleCodec* codec = nullptr;
};

std::span<const Module> Modules();

}  // namespace metastore::commands
