// QueuedWaitIds: this node's waits in the replicated queues, across all I/O threads.
//
// A batch that vouches for the node lets the state machine pop for the node's waits. Any batch can
// time out, so each one repeats all cancellations that are not yet applied. No write can therefore
// overtake the cancellation of a client that had already disconnected.
//
// The same holds for what the node keeps from the log while it is idle. A batch that vouches
// cancels all resting waits, and every batch repeats the renewals that are not yet applied. The
// queues are thus up to date before any of the node's waits is served. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "machine/presence/items.h"

namespace metastore::server {

// Waits and unapplied cancellations of one node. Further clients wait locally.
inline constexpr size_t kMaxQueuedWaitIds = 1 << 16;
// More renewals are sent without waiting for a write, which they would delay.
inline constexpr size_t kMaxUnsentRenewals = 64;

class QueuedWaitIds {
 public:
  bool empty() const { return size_.load() == 0; }
  // Returns the ID of a new wait, or 0 at the limit. Either Close or Cancel must follow.
  uint64_t Open();
  // The wait is known to be in no queue.
  void Close() { --size_; }
  // Returns the serial number of the cancellation.
  uint64_t Cancel(uint64_t id);
  // Keeps later batches from serving a wait whose loop has yet to call Close or Cancel. Ignores 0.
  // Each wait can add one such cancellation beyond the limit.
  void CancelEarly(uint64_t id);

  // The wait has no client, but stays in its queues. Renew, CancelResting or CloseResting follows.
  void Rest(uint64_t id);
  bool IsResting(uint64_t id);
  // Gives it a new client. False: a batch has cancelled it.
  bool Renew(uint64_t id, uint64_t order, std::string variation);
  bool has_many_renewals() const { return unsent_renewals_.load() > kMaxUnsentRenewals; }
  // Like Cancel and Close, unless a batch has cancelled it.
  uint64_t CancelResting(uint64_t id);
  void CloseResting(uint64_t id);

  struct Cancellations {
    std::vector<uint64_t> ids;
    std::vector<replica::Renewal> renewals;  // their ranks are serial numbers, too
    uint64_t last_serial = 0;
  };
  // What a batch must carry. One that `vouches` counts until EndVouching.
  Cancellations ForBatch(bool vouches);
  void OnApplied(uint64_t last_serial);
  // This many vouching batches have been applied, or never will be.
  void EndVouching(size_t batches) { vouching_ -= batches; }
  bool is_vouching() const { return vouching_.load() > 0; }

  // The last PresenceStatus::calls that some thread has answered.
  std::atomic<uint64_t> answered_calls{0};
  // See PollShapes.
  std::atomic<uint64_t> stored_shapes{0};

 private:
  std::atomic<size_t> size_{0};
  std::atomic<size_t> vouching_{0};
  std::atomic<uint64_t> last_id_{0};
  std::atomic<size_t> unsent_renewals_{0};
  Mutex mutex_;
  uint64_t last_serial_ GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, uint64_t> cancelled_ GUARDED_BY(mutex_);  // IDs by serial number
  std::set<uint64_t> resting_ GUARDED_BY(mutex_);
  std::map<uint64_t, replica::Renewal> renewals_ GUARDED_BY(mutex_);  // the last of each ID
  uint64_t last_sent_serial_ GUARDED_BY(mutex_) = 0;
  uint64_t last_order_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
