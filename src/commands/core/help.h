// HELP, which every command with subcommands has. The reply is generated from the command table and
// the syntax table, so it is defined next to them, in server/commands/help.cc.
#pragma once

#include "commands/core/context.h"

namespace metastore::commands {

// The handler of `<CONTAINER> HELP`: the syntax and the summary of each subcommand of args[0].
Status WriteHelp(server::LocalContext& ctx, Args args, resp::Writer& reply);

}  // namespace metastore::commands
