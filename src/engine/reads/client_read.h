// Decides whether the lookup of a record also adds its block to the block cache.
//
// The record has a cache of its own, and its neighbours in hash order have nothing to do with it.
// So the block is rarely used again, whereas caching it costs a fifth of the lookup.
#pragma once

#include <cstdint>

#include "base/running.h"
#include "engine/reads/disk_wait.h"

namespace metastore::engine {

// While it exists, this thread serves a client's read, which can be repeated at little cost.
class ClientRead {
 public:
  // Other threads load data for someone who must not wait again, so they cache every block.
  static bool FillsBlockCache() {
    return (!this_run.is_client_read && DiskWait::current() == nullptr) || ++lookups_ % 8 == 0;
  }

 private:
  static constinit inline thread_local uint32_t lookups_ = 0;
  const RunningScope<&Running::is_client_read> scope_{true};
};

}  // namespace metastore::engine
