// Groups of administration commands, and the handlers that other groups' tables list.
#pragma once

#include <span>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::server {

std::span<const commands::CommandSpec> CommandLogCommands();
std::span<const commands::CommandSpec> HotKeysCommands();

// node_commands.cc
Result<int> ParseSlot(std::string_view text);
Status Failover(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterFailover(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterMeet(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterForget(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterReplicate(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterReset(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterBumpEpoch(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterSetConfigEpoch(LocalContext& ctx, commands::Args args, resp::Writer& reply);

}  // namespace metastore::server
