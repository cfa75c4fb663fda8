// The commands with which Redis and Valkey move slots, as orders of the shard map. A task, or
// migration, is one order.
#pragma once

#include "commands/core/command_spec.h"

namespace metastore::sharding {

std::span<const commands::CommandSpec> ClusterSubcommands();

// Redis: sent to the target.
Status ClusterMigration(server::LocalContext& ctx, commands::Args args, resp::Writer& reply);
// Valkey: sent to the source.
Status ClusterMigrateSlots(server::LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterGetSlotMigrations(server::LocalContext& ctx, commands::Args args,
                                resp::Writer& reply);
Status ClusterCancelSlotMigrations(server::LocalContext& ctx, commands::Args args,
                                   resp::Writer& reply);

}  // namespace metastore::sharding
