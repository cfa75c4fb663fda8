// CONFIG GET, SET and REWRITE.
#pragma once

#include "server/dispatch/local_context.h"

namespace metastore::server {

// An option of the cluster is read like a key while a leader is known, and otherwise as last
// applied.
Status ConfigGet(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ConfigSet(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ConfigRewrite(LocalContext& ctx, commands::Args args, resp::Writer& reply);

}  // namespace metastore::server
