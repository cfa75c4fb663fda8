// The fence makes a Redis refuse writes with NOREPLICAS, by requiring more replicas than it can
// have. Unlike CLIENT PAUSE, it lets Sentinel's PUBLISH through, so it causes no failover. On a
// replica it takes effect upon promotion.
//
// The number also records the former settings and the target, so no state is kept anywhere else:
//   min-replicas-to-write := 1,000,000,000 + tag * 10,000 + (max lag was 0) * 1,000 + former value
//
// A metaStore cluster is fenced with `read-only yes`. A disabled ACL user holds the tag:
//   name := "migrated-to-" tag
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "features/migration/cli/cutover/info_text.h"

namespace metastore::migration {

// Identifies the cluster for which a fence was raised. A cluster that is founded again at the same
// addresses has the same ID, but another history.
using FenceTag = uint16_t;
FenceTag TagOf(std::string_view identity);

// Nothing if the server is not fenced.
Result<std::optional<FenceTag>> ReadFence(Remote* server);

// Succeeds if RaiseFence would be allowed. The server takes writes as before.
Status CheckFenceAllowed(Remote* server);

// Both can be repeated. LiftFence returns whether there was a fence.
Status RaiseFence(Remote* server, FenceTag tag);
Result<bool> LiftFence(Remote* server);

// Writes the settings to the configuration file. kNotFound: the server has none.
Status SaveSettings(Remote* server);

}  // namespace metastore::migration
