// PresenceStatus: what the I/O threads see of Presence. The apply role updates it at the end of an
// entry, before that entry's replies and events leave. Any thread may read it.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "engine/core/subscriber_counts.h"
#include "machine/presence/contested_keys.h"
#include "machine/presence/stream_readers.h"

namespace metastore::replica {

class PresenceStatus {
 public:
  struct Summary {
    // The indexes at which the open rounds (wait_queues.h) began; 0: there are none.
    uint64_t oldest_round = 0;
    uint64_t newest_round = 0;
    // Counted since this process started:
    uint64_t calls = 0;              // rounds that need this node's confirmation
    uint64_t ended_waits = 0;        // events of kWaitEnded
    uint64_t shared_keys = 0;        // times that a key came to have waits of this node and another
    uint64_t resets = 0;             // times that this node's subscriptions may have been dropped
    bool has_earlier_run = false;    // clients of an earlier run of this node are still recorded
    bool has_own_waits = false;      // the queues hold waits of this node
    std::vector<uint64_t> occupied;  // other nodes that have waits or subscriptions
    friend bool operator==(const Summary&, const Summary&) = default;
  };

  explicit PresenceStatus(uint64_t node) : node_(node) {}

  uint64_t node() const { return node_; }
  const engine::SubscriberCounts& subscribers() const { return subscribers_; }
  engine::SubscriberCounts& subscribers() { return subscribers_; }
  const ContestedKeys& contested() const { return contested_; }
  ContestedKeys& contested() { return contested_; }
  // The I/O threads add and remove these.
  StreamReaders& readers() const { return readers_; }

  // Changes with the summary.
  uint64_t version() const { return version_.load(); }
  Summary summary() const {
    const MutexLock lock(mutex_);
    return summary_;
  }
  bool has_own_waits() const {
    const MutexLock lock(mutex_);
    return summary_.has_own_waits;
  }
  void Publish(const Summary& summary) {
    const MutexLock lock(mutex_);
    summary_ = summary;
    ++version_;
  }

 private:
  const uint64_t node_;
  engine::SubscriberCounts subscribers_;
  ContestedKeys contested_;
  mutable StreamReaders readers_;
  std::atomic<uint64_t> version_{0};
  mutable Mutex mutex_;
  Summary summary_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica
