// Makes the old master a standby of the cluster, and a master again.
//
// Sentinel would replace a master that follows another server. It is therefore told to wait, in a
// number that also records the former setting, as the fence does:
//   down-after-milliseconds := 1,000,000,000,000 + former value
#pragma once

#include <chrono>
#include <optional>

#include "features/migration/cli/cutover/deployment.h"

namespace metastore::cutover {

// Returns when the source's master has the data of the node. After a failure it is a master again.
Status StartStandby(const Deployment& source, const client::Endpoint& node);

// The position of a standby that follows this node. Nothing if it does not.
Result<std::optional<uint64_t>> FollowedOffset(Remote* standby, Remote* node);
// Waits until it has every write that the cluster has acknowledged.
Status AwaitStandby(Remote* standby, Remote* node, std::chrono::steady_clock::time_point deadline);

// Both can be repeated. Sentinel resumes only once it has seen the master in its role again.
Status PromoteStandby(const Deployment& source);
Status ResumeSentinels(const Deployment& source);

}  // namespace metastore::cutover
