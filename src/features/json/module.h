// The JSON module: its commands and its data type.
#pragma once

#include "commands/core/module.h"
#include "types/core/module_type.h"

namespace metastore::json {

commands::Module JsonModule();
const types::ModuleType& DocumentType();

}  // namespace metastore::json
