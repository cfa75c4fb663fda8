// InputTurns: the order in which clients may go on sending large requests while client memory is
// short. Memory that holds half a request is freed only when the rest has arrived, so a few clients
// at a time complete their requests, and TCP makes the others wait.
//
// The first in line may always send, so the line always moves. While that client is slow, the
// others pass a second turn around, with which they complete requests that fit in the memory that
// is left. Any thread.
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
    const auto next = queue_.erase(std::ranges::find(queue_, client, &Place::client));
    if (first_ == client) {
      exempt_bytes = 0;
      first_is_slow = false;
    }
    if (second_ == client) {
      GiveSecondTurn(next == queue_.end() && !queue_.empty() ? queue_.begin() + 1 : next);
    }
    Publish();
    if (queue_.empty()) return;
    queue_.front().wake();
    LastOfFront().wake();
  }
  // Whether the client has the second turn now. Waiting clients ask in each event-loop iteration.
  bool TakeSecondTurn(uint64_t client) {
    uint64_t holder = second_;
    const bool is_free = holder == 0 && first_is_slow;
    return is_free ? second_.compare_exchange_strong(holder, client) : holder == client;
  }
  // For a client that cannot use it. At the end of the line it is free again.
  void PassSecondTurn(uint64_t client) {
    if (second_ != client) return;
    const MutexLock lock(mutex_);
    GiveSecondTurn(std::ranges::find(queue_, client, &Place::client) + 1);
  }
  // Clients near the front may send while some memory is left, so that they share their fsyncs.
  bool IsNearFront(uint64_t ticket) const { return ticket <= last_front_ticket_; }
  // The ID of the client whose turn it is, or 0.
  uint64_t first() const { return first_; }

  // The memory of that client, if it does not count against maxmemory-clients. The client sets it.
  std::atomic<uint64_t> exempt_bytes{0};
  // The HTTP bodies in memory. They count against maxmemory-clients up to their own limit, but no
  // client is closed for them.
  std::atomic<uint64_t> http_bytes{0};
  // The first client sets it when the node has had to wait for its bytes.
  std::atomic<bool> first_is_slow{false};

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
  void GiveSecondTurn(const std::deque<Place>::iterator& place) REQUIRES(mutex_) {
    const bool is_given = place != queue_.end() && first_is_slow;
    second_ = is_given ? place->client : 0;
    if (is_given) place->wake();
  }
  void Publish() REQUIRES(mutex_) {
    first_ = queue_.empty() ? 0 : queue_.front().client;
    last_front_ticket_ = queue_.empty() ? 0 : LastOfFront().ticket;
  }

  Mutex mutex_;
  std::deque<Place> queue_ GUARDED_BY(mutex_);
  uint64_t tickets_ GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> first_{0};
  std::atomic<uint64_t> second_{0};
  std::atomic<uint64_t> last_front_ticket_{0};
};

}  // namespace metastore::net
