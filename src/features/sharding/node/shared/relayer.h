// The duty that sends this shard's published messages to the others
// (features/sharding/state/shared_state/relay.h). Each shard has one batch in flight, which keeps
// the order, and none waits for another.
#pragma once

#include "features/sharding/node/port.h"

namespace metastore::sharding {

void RunRelayer(Port& port);

}  // namespace metastore::sharding
