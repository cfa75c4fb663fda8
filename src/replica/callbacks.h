// Callbacks: routes the answers to requests that a node makes for itself. Any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"

namespace metastore::replica {

// Bounded by what its callers may have in flight.
template <class Answer>
class Callbacks {
 public:
  using Callback = std::function<void(const Answer&)>;

  // Returns the ticket for the request.
  uint64_t Add(Callback callback) {
    const MutexLock lock(mutex_);
    waiting_.emplace(++last_ticket_, std::move(callback));
    return last_ticket_;
  }

  // Each ticket has exactly one answer. The callback runs without the lock.
  void Call(const Answer& answer) { Take(answer.ticket)(answer); }

 private:
  Callback Take(uint64_t ticket) {
    const MutexLock lock(mutex_);
    auto found = waiting_.extract(ticket);
    CHECK(!found.empty());
    return std::move(found.mapped());
  }

  Mutex mutex_;
  std::map<uint64_t, Callback> waiting_ GUARDED_BY(mutex_);
  uint64_t last_ticket_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::replica
