// The commands with which Redis and Valkey move slots, as orders of the shard map. A task, or
// migration, is one order. The table of CLUSTER lists the handlers.
#pragma once

#include "commands/core/command_spec.h"

namespace metastore::server {

// Redis: sent to the target.
Status ClusterMigration(LocalContext& ctx, commands::Args args, resp::Writer& reply);
// Valkey: sent to the source.
Status ClusterMigrateSlots(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterGetSlotMigrations(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterCancelSlotMigrations(LocalContext& ctx, commands::Args args, resp::Writer& reply);

}  // namespace metastore::server
