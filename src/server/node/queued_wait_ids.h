// QueuedWaitIds: this node's waits in the replicated queues, across all I/O threads.
//
// A batch that vouches for the node lets the state machine pop for the node's waits. Any batch can
// time out, so each one repeats all cancellations that are not yet applied. No write can therefore
// overtake the cancellation of a client that had already disconnected. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/mutex.h"

namespace metastore::server {

// Waits and unapplied cancellations of one node. Further clients wait locally.
inline constexpr size_t kMaxQueuedWaitIds = 1 << 16;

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

  struct Cancellations {
    std::vector<uint64_t> ids;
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

 private:
  std::atomic<size_t> size_{0};
  std::atomic<size_t> vouching_{0};
  std::atomic<uint64_t> last_id_{0};
  Mutex mutex_;
  uint64_t last_serial_ GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, uint64_t> cancelled_ GUARDED_BY(mutex_);  // IDs by serial number
};

}  // namespace metastore::server
