// The text of /-/metrics, in Prometheus's exposition format 0.0.4.
#pragma once

#include <string>

#include "server/node/server.h"

namespace metastore::server {

std::string MetricsText(Server& server);

}  // namespace metastore::server
