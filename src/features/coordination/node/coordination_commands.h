// The commands for ONCE, revisions, conditions and locks.
#pragma once

#include <span>

#include "commands/core/command_spec.h"

namespace metastore::coordination {

std::span<const commands::CommandSpec> CoordinationCommands();

}  // namespace metastore::coordination
