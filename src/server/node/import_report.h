// Describes a live import for operators. Its state is replicated, so every node reports the same.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "machine/follow/records.h"
#include "replica/replica.h"

namespace metastore::server {

// The lag is sampled through the log, so a sample grows old while the import is paused or the node
// is cut off from the leader.
inline constexpr int64_t kMaxLagSampleAgeMs = 10'000;

// The import, if there is one. A lag from an older sample is unknown.
std::optional<follow::Import> ReadImportForReport(const engine::View& view);

// The lines of INFO replication: Redis's fields for a replica, totalled over the sources, and then
// the details of each source.
std::vector<std::string> ImportInfoLines(const follow::Import& current, int64_t now_ms);

void AddImportAlarms(const follow::Import& current, std::vector<replica::Alarm>* alarms);

}  // namespace metastore::server
