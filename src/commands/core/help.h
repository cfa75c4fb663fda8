// HELP, which every command with subcommands has. The reply is generated from the command table and
// needs the syntax parser, so it is defined in server/commands/help.cc.
#pragma once

#include "commands/core/command_spec.h"

namespace metastore::commands {

// The handler of `<CONTAINER> HELP`: the syntax and the summary of each subcommand of args[0].
Status WriteHelp(server::LocalContext& ctx, Args args, resp::Writer& reply);
Status WriteHelpOf(std::string_view name, std::span<const CommandSpec> subcommands,
                   resp::Writer& reply);

}  // namespace metastore::commands
