// InputTurns: the order in which clients may go on sending large requests while client memory is
// short. Memory that holds half a request is freed only when the rest has arrived, so a few clients
// at a time complete their requests, and TCP makes the others wait. Any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>

#include "base/mutex.h"

namespace metastore::net {

class InputTurns {
 public:
  // Returns the client's ticket. `wake` makes the client's loop look at it again; it is called on
  // any thread, under a lock.
  uint64_t Join(uint64_t client, std::function<void()> wake) {
    const MutexLock lock(mutex_);
    queue_.push_back({client, ++tickets_, std::move(wake)});
    Publish();
    return tickets_;
  }
  void Leave(uint64_t client) {
    const MutexLock lock(mutex_);
    queue_.erase(std::ranges::find(queue_, client, &Place::client));
    if (first_ == client) exempt_bytes = 0;
    Publish();
    if (queue_.empty()) return;
    queue_.front().wake();
    LastOfFront().wake();
  }
  // Clients near the front may send while some memory is left, so that they share their fsyncs.
  bool IsNearFront(uint64_t ticket) const { return ticket <= last_front_ticket_; }
  // The ID of the client whose turn it is, or 0.
  uint64_t first() const { return first_; }

  // The memory of that client, if it does not count against maxmemory-clients. The client sets it.
  std::atomic<uint64_t> exempt_bytes{0};

 private:
  struct Place {
    uint64_t client;
    uint64_t ticket;
    std::function<void()> wake;
  };
  static constexpr size_t kFrontPlaces = 32;

  const Place& LastOfFront() const REQUIRES(mutex_) {
    return queue_[std::min(queue_.size(), kFrontPlaces) - 1];
  }
  void Publish() REQUIRES(mutex_) {
    first_ = queue_.empty() ? 0 : queue_.front().client;
    last_front_ticket_ = queue_.empty() ? 0 : LastOfFront().ticket;
  }

  Mutex mutex_;
  std::deque<Place> queue_ GUARDED_BY(mutex_);
  uint64_t tickets_ GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> first_{0};
  std::atomic<uint64_t> last_front_ticket_{0};
};

}  // namespace metastore::net
