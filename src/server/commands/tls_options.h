// Changes of the TLS options and files. Both functions wait for the disk.
#pragma once

#include <vector>

#include "config/config.h"
#include "server/node/server.h"

namespace metastore::server {

// Loads the files as all pairs of a CONFIG SET would have them, and then sets the pairs in `own`.
Status SetTlsOptions(Server* server, const std::vector<Config::Pair>& all,
                     const std::vector<Config::Pair>& own);

// Loads the files again under the present options.
Status ReloadTlsFiles(Server* server);

}  // namespace metastore::server
