// The sizes and limits of the databases, in INFO, the metrics and the alarms.
#pragma once

#include "server/report/report.h"

namespace metastore::eviction {

void DescribeDatabases(server::Server& server, server::Report* out);

}  // namespace metastore::eviction
