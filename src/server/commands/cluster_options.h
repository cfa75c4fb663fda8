// The part of CONFIG that concerns cluster-wide and propagated options.
#pragma once

#include "engine/core/cluster_settings.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/shard_forwarding.h"

namespace metastore::server {

// A cluster-wide value is read like a key while a leader is known, and otherwise as last applied.
Status ConfigGet(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ConfigRewrite(LocalContext& ctx, commands::Args args, resp::Writer& reply);

// Calls `set`, now or after a read from the disk, unless these values cannot go through the log.
Status WithClusterChanges(LocalContext& ctx, commands::Args args, SetOptions set,
                          resp::Writer& reply);
// The propagated options of a CONFIG SET, with the values that it has given them in `now`.
engine::SettingValues PropagatedChanges(commands::Args args, const Settings& now);
// Replies to CONFIG SET once both kinds are applied.
void SubmitClusterChanges(LocalContext& ctx, const engine::SettingValues& changes,
                          const engine::SettingValues& propagated, resp::Writer& reply);

// Passes changed options to the parts of the node that use them.
void PutOptionsInForce(Server& server, const Settings& before, const Settings& now);

}  // namespace metastore::server
