// RecentOrders: the last orders that this node's clients gave with the migration commands of Redis
// and Valkey. Their tools ask for an order's outcome after the map has dropped it. Any thread.
#pragma once

#include <cstdint>
#include <deque>

#include "base/mutex.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

class RecentOrders {
 public:
  static constexpr size_t kMaxOrders = 64;

  struct Entry {
    shards::MoveOrder order;
    shards::ShardId from = 0;
    int64_t given_ms = 0;  // wall clock; 0 if it is not known
  };

  void Add(const Entry& entry) {
    const MutexLock lock(mutex_);
    entries_.push_front(entry);
    if (entries_.size() > kMaxOrders) entries_.pop_back();
  }
  // The newest comes first.
  std::deque<Entry> List() const {
    const MutexLock lock(mutex_);
    return entries_;
  }

 private:
  mutable Mutex mutex_;
  std::deque<Entry> entries_ GUARDED_BY(mutex_);
};

}  // namespace metastore::sharding
