// The module "bf": Bloom filters as a data type, with their commands and their RDB form.
#pragma once

#include <span>

#include "commands/core/module.h"

namespace metastore::bloom {

commands::Module BloomModule();

// Its parts.
std::span<const commands::CommandSpec> BloomCommands();
const rdb::ModuleCodec& BloomCodec();

}  // namespace metastore::bloom
