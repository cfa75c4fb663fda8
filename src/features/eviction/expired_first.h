// ExpiredFirst: keeps expired data from causing an OOM error or an eviction, from state machine 10.
//
// Background expiry always lags a little, and may be turned off. So before maxmemory refuses a
// write or evicts a key, apply itself deletes what has expired by the entry's time. The floors of
// its queues differ between replicas, but they are exact and never change a result. Apply role.
#pragma once

#include <cstdint>

#include "engine/core/txn.h"
#include "machine/deletion_work.h"
#include "types/core/expiry_queue.h"

namespace metastore::eviction {

// Constants of the state machine. They bound what one entry deletes.
inline constexpr uint64_t kMaxExpiredPerEntry = 16384;
inline constexpr uint64_t kMaxExpiredKeyBytesPerEntry = 4 << 20;

class ExpiredFirst : private engine::KeyObserver {
 public:
  struct Outcome {
    uint64_t keys = 0;
    uint64_t fields = 0;
    // The entry's bound was reached while expired data remained. The limit must not be enforced.
    bool incomplete = false;
  };

  void BeginEntry(engine::Txn& txn);
  // If the data exceeds maxmemory, deletes expired data until it is down to TargetBytes. Not under
  // a save point.
  Outcome MakeSpace(engine::Txn& txn);
  // Nothing that MakeSpace could delete expires before the returned time. Changes no data.
  int64_t FloorMs(engine::Txn& txn);

 private:
  void OnPut(int db, std::string_view key, const types::Header& header,
             std::string_view payload) override;
  void FollowWrites();

  types::ExpiryQueue keys_{types::ExpiryQueue::Of::kKeys};
  types::ExpiryQueue fields_{types::ExpiryQueue::Of::kFields};
  // Until the queues are first searched, no write can fall below their floors.
  bool has_floors_ = false;
  // The earliest expiry times written since FollowWrites. A rollback need not restore these bounds.
  int64_t earliest_key_ms_ = INT64_MAX;
  int64_t earliest_field_ms_ = INT64_MAX;
  uint64_t removed_ = 0;
  uint64_t key_bytes_ = 0;
  replica::DeletionWork work_;
};

// Whether a key or field is due by the view's time, given that none expires before `floor_ms`.
bool HasExpiredData(const engine::View& view, int64_t floor_ms);

}  // namespace metastore::eviction
