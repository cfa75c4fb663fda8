// The reply of a local command that reads the state, such as INFO.
#pragma once

#include <functional>

#include "resp/writer.h"
#include "server/dispatch/local_context.h"

namespace metastore::server {

// If `write` would wait for the disk, it starts again on a disk reader and the client is answered
// later. It must therefore have no effects and own what it uses. A transaction cannot answer later,
// so there it waits.
void ReplyFromState(LocalContext& ctx, resp::Writer& reply,
                    const std::function<void(resp::Writer&)>& write);

}  // namespace metastore::server
