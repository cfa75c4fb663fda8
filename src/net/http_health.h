// The responses of /-/health, /-/ready and /-/leader.
#pragma once

#include <cstdint>

#include "net/http_response.h"
#include "replica/replica.h"

namespace metastore::net {

// Below the one second that health checkers commonly allow. Distance and slow disks extend it.
inline constexpr int64_t kHealthTimeoutMs = 750;

// Whether an alarm is raised that makes the node unhealthy.
bool FailsProbes(const replica::ReplicaInfo& info);

// One line of JSON; 200 only if a read has just succeeded and there is no alarm.
HttpResponse HealthResponse(const replica::ReplicaInfo& info, bool read_succeeded);
// The same verdict as fixed text, for clients that are not authenticated in any way.
HttpResponse ReadyResponse(const replica::ReplicaInfo& info, bool read_succeeded);
HttpResponse LeaderResponse(const replica::ReplicaInfo& info, bool read_succeeded);

}  // namespace metastore::net
