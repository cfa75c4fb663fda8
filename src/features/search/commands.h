// The commands of the module "search".
#pragma once

#include <span>

#include "commands/core/command_spec.h"

namespace metastore::search {

std::span<const commands::CommandSpec> Commands();

}  // namespace metastore::search
