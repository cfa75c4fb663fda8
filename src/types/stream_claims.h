// The claim queue of a consumer group, which XREADGROUP CLAIM reads: released entries first, then
// the other pending entries by their time of delivery.
//
// A group has no queue until its first CLAIM or XNACK, so other groups do not pay for one. Entries
// that were pending before are added in bounded steps, and are found by a scan until then.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "types/stream.h"

namespace metastore::types {

// A constant of the state machine: the most entries that one FindClaimable adds to the queue, and
// the most that it removes because the stream no longer has them.
inline constexpr size_t kClaimQueueStep = 4096;

using PendingEntries = std::vector<std::pair<StreamId, PendingEntry>>;

// The first `limit` pending entries that were delivered by `latest_ms` and are still in the stream.
// The group must be saved afterwards.
PendingEntries FindClaimable(const Stream& stream, WritableGroup* group, int64_t latest_ms,
                             uint64_t limit);

// No claimable entry was delivered before this time; none if there is no such entry. O(log n).
std::optional<int64_t> EarliestDeliveryMs(const Stream& stream, const StreamGroup& group);
// At most this many claimable entries were delivered by `latest_ms`. It counts up to `limit`.
size_t CountDeliveredBy(const Stream& stream, const StreamGroup& group, int64_t latest_ms,
                        size_t limit);

}  // namespace metastore::types
