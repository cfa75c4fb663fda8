// Describes a live import for operators. Its state is replicated, so every node reports the same.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "follow/state/records.h"
#include "replica/state/replica.h"

namespace metastore::server {

// The lines of INFO replication: Redis's fields for a replica, totalled over the sources, and then
// the details of each source.
std::vector<std::string> ImportInfoLines(const follow::Import& current, int64_t now_ms);

void AddImportAlarms(const follow::Import& current, std::vector<replica::Alarm>* alarms);

}  // namespace metastore::server
