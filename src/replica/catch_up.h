// Tells a node that is behind a working cluster from one that has no quorum. Requests time out on
// both, but the first needs only time, and the second needs an operator.
#pragma once

#include <cstdint>

#include "replica/replica.h"
#include "resp/refusal.h"

namespace metastore::replica {

// A busy node is always a few entries behind. From this many on, its status reports that.
inline constexpr uint64_t kFarBehindEntries = 1000;

// How many entries this node has yet to apply, as far as it knows.
uint64_t EntriesBehind(const ReplicaInfo& info);

// Whether the node has a leader and lacks some of its entries. This explains a timeout.
bool IsCatchingUp(const ReplicaInfo& info);

// Whether the node is catching up by more than load explains, even if no request has timed out.
bool IsFarBehind(const ReplicaInfo& info);

// Replaces the lack of a quorum as the reason if the node is catching up.
resp::Refusal WithActualCause(const resp::Refusal& refusal, const Replica& replica);
// The same for the result of a membership change.
ChangeResult WithActualCause(ChangeResult result, const Replica& replica);

}  // namespace metastore::replica
