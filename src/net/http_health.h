// The response of /-/health.
#pragma once

#include "net/http_response.h"
#include "replica/state/replica.h"

namespace metastore::net {

// One line of JSON; 200 only if a read has just succeeded and there is no alarm.
HttpResponse HealthResponse(const replica::ReplicaInfo& info, bool read_succeeded);

}  // namespace metastore::net
