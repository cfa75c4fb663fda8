// Timeouts for work that needs a few steps of consensus. Any thread.
#pragma once

#include <cstdint>

#include "replica/replica.h"

namespace metastore::replica {

// A follower's write is forwarded, waits for the entry in flight, and is then committed.
inline constexpr int64_t kPatientRounds = 3;

// Extends a timeout that suits nearby nodes with fast disks.
inline int64_t PatienceNs(const Replica& replica, int64_t nearby_ns) {
  return nearby_ns + kPatientRounds * replica.RoundNs();
}
inline int64_t PatienceMs(const Replica& replica, int64_t nearby_ms) {
  return nearby_ms + PatienceNs(replica, 0) / 1'000'000;
}

}  // namespace metastore::replica
