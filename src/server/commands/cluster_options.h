// The part of CONFIG that concerns cluster-wide options.
#pragma once

#include "engine/core/cluster_settings.h"
#include "server/dispatch/local_context.h"

namespace metastore::server {

// A cluster-wide value is read like a key while a leader is known, and otherwise as last applied.
Status ConfigGet(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ConfigRewrite(LocalContext& ctx, commands::Args args, resp::Writer& reply);

// The values of a CONFIG SET that have to go through the log, or why they cannot.
Result<engine::SettingValues> ClusterChanges(LocalContext& ctx, commands::Args args);
// Replies to CONFIG SET once they are applied.
void SubmitClusterChanges(LocalContext& ctx, const engine::SettingValues& changes,
                          resp::Writer& reply);

}  // namespace metastore::server
