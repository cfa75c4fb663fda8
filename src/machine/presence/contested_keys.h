// ContestedKeys: the keys on which this node's waits cannot be renewed without the log, because the
// key exists, or another node has a wait for it too. A pop on such a key has to run, or has to be
// ordered against the pops of the other node. The keys without a wait of this node are left out.
//
// The apply role writes it while it applies an entry, and any thread may read it.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "machine/presence/wait_records.h"

namespace metastore::replica {

class ContestedKeys {
 public:
  // Returns the Wait::order for a pop that blocks on these keys now, or nothing if it needs the
  // log.
  std::optional<uint64_t> OrderFor(int db, const std::vector<std::string>& keys) const {
    const MutexLock lock(mutex_);
    for (const std::string& key : keys) {
      if (keys_.contains(WaitKeyView(db, key))) return std::nullopt;
    }
    return order_;
  }

  void Set(const WaitKey& key, bool contested) {
    const MutexLock lock(mutex_);
    if (contested) {
      keys_.insert(key);
    } else {
      keys_.erase(key);
    }
  }
  // Follows the calls of Set for the waits up to `order`. Without an order, all keys are contested.
  void SetOrder(std::optional<uint64_t> order) {
    const MutexLock lock(mutex_);
    order_ = order;
  }
  void Clear() {
    const MutexLock lock(mutex_);
    keys_.clear();
    order_.reset();
  }

 private:
  mutable Mutex mutex_;
  std::set<WaitKey, WaitKeyOrder> keys_ GUARDED_BY(mutex_);
  std::optional<uint64_t> order_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica
