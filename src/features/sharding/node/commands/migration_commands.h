// The commands with which Redis and Valkey move slots, as orders of the shard map. A task, or
// migration, is one order.
#pragma once

#include "commands/core/command_spec.h"

namespace metastore::server {

std::span<const commands::CommandSpec> ClusterSubcommands();

// Redis: sent to the target.
Status ClusterMigration(LocalContext& ctx, commands::Args args, resp::Writer& reply);
// Valkey: sent to the source.
Status ClusterMigrateSlots(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterGetSlotMigrations(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterCancelSlotMigrations(LocalContext& ctx, commands::Args args, resp::Writer& reply);

}  // namespace metastore::server
