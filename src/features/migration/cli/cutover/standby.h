// Makes the old master a standby of the cluster, and a master again.
//
// Sentinel would replace a master that follows another server. It is therefore told to wait, and to
// need more votes than there can be, in numbers that also record the former settings. Sentinel
// reads both from its file as 32-bit numbers, so the wait alone would end after 23 days.
//   down-after-milliseconds := 2,000,000,000 + former value       0.4.0 added 10^12
//   quorum                  := 1,000,000 + former value
#pragma once

#include <chrono>
#include <optional>

#include "features/migration/cli/cutover/deployment.h"

namespace metastore::migration {

// Sets the node's standby-* options for a server with this INFO, unless it has other standbys that
// need the present values.
Status PrepareForStandby(Remote* node, std::string_view standby_info);

// Returns when the source's master has the data of the node. After a failure it is a master again.
Status StartStandby(const Deployment& source, const client::Endpoint& node,
                    std::string_view stream_prefix);
// Removes the source from the cluster's list of standbys, if it is on it.
void ForgetStandby(const Deployment& source, Remote* node);

// The position of a standby that follows this node. Nothing if it does not.
Result<std::optional<uint64_t>> FollowedOffset(Remote* standby, Remote* node);
// Waits until it has every write that the cluster has acknowledged. It needs a TimeLimit.
Status AwaitStandby(Remote* standby, Remote* node);

// Both can be repeated. Sentinel resumes only once it has seen the master in its role again.
// A metaStore source gets at least `max_pause` to copy the locks and ONCE tokens.
Status PromoteStandby(const Deployment& source, std::chrono::milliseconds max_pause = {});
Status ResumeSentinels(const Deployment& source);

// Whether a metaStore source has the version that exchanges locks and ONCE tokens at a cutover, and
// that raises its own revision counter when it takes writes again.
bool HandsOver(const Deployment& source);

}  // namespace metastore::migration
