// ExpiredFirst: keeps expired data from causing an OOM error or an eviction, from state machine 10.
//
// Background expiry always lags a little, and may be turned off. So before maxmemory refuses a
// write or evicts a key, apply itself deletes what has expired by the entry's time. The floors of
// its queues differ between replicas, but they are exact and never change a result. Apply role.
#pragma once

#include <cstdint>

#include "engine/core/txn.h"
#include "types/core/expiry_queue.h"

namespace metastore::evict {

// Constants of the state machine. They bound what one entry deletes.
inline constexpr uint64_t kMaxExpiredPerEntry = 16384;
inline constexpr uint64_t kMaxExpiredKeyBytesPerEntry = 4 << 20;

class ExpiredFirst {
 public:
  struct Outcome {
    uint64_t keys = 0;
    uint64_t fields = 0;
    // The entry's bound was reached while expired data remained. The limit must not be enforced.
    bool incomplete = false;
  };

  void BeginEntry() { removed_ = key_bytes_ = 0; }
  // If the data exceeds maxmemory, deletes expired data until it is down to TargetBytes. Not under
  // a save point.
  Outcome MakeSpace(engine::Txn& txn);
  // Nothing that MakeSpace could delete expires before the returned time. Changes no data.
  int64_t FloorMs(engine::Txn& txn);

 private:
  void FollowWrites(engine::Txn& txn);

  types::ExpiryQueue keys_{types::ExpiryQueue::Of::kKeys};
  types::ExpiryQueue fields_{types::ExpiryQueue::Of::kFields};
  uint64_t removed_ = 0;
  uint64_t key_bytes_ = 0;
};

// Whether a key or field is due by the view's time, given that none expires before `floor_ms`.
bool HasExpiredData(const engine::View& view, int64_t floor_ms);

}  // namespace metastore::evict
