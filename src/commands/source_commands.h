// Commands that another server has already run: those of a replication stream or an append-only
// file. The caller handles SELECT, MULTI and EXEC, and runs the rest under Txn::SuspendExpiry
// and WriteRules::follows_source, which admits the forms that Redis accepts only from its master.
#pragma once

#include <cstdint>

#include "base/status.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

// Returns the command whose write handler applies `args`, or null if they change no data. Commands
// that are unknown in `machine_version`, run scripts, or change users or settings are an error.
Result<const CommandSpec*> FindSourceCommand(CommandFinder find_command, Args args,
                                             uint8_t machine_version);

}  // namespace metastore::commands
