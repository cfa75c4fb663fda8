// Starts and ends a live import. Both calls block and run on any node. They return the text of a
// simple-string reply, or a status whose message is the error line.
#pragma once

#include <string>

#include "features/migration/node/sources.h"

namespace metastore::migration {

// `plan` has one source. With `whole_cluster`, the masters of its Redis Cluster replace it,
// as far as they have slots of this shard. `plaintext` overrides the node's outbound-tls.
Result<std::string> StartImport(const ImportNode& node, Plan plan, bool whole_cluster,
                                bool plaintext);

// Unless forced, first waits for everything that the sources had written at the time of the call.
Result<std::string> CutOver(const ImportNode& node, bool force);

}  // namespace metastore::migration
