// Decides whether the lookup of a record also adds its block to the block cache.
//
// The record has a cache of its own, and its neighbours in hash order have nothing to do with it.
// So the block is rarely used again, whereas caching it costs a fifth of the lookup.
#pragma once

#include <cstdint>
#include <utility>

#include "engine/reads/disk_wait.h"

namespace metastore::engine {

// While it exists, this thread serves a client's read, which can be repeated at little cost.
class ClientRead {
 public:
  ClientRead() : outer_(std::exchange(is_current_, true)) {}
  ~ClientRead() { is_current_ = outer_; }
  ClientRead(const ClientRead&) = delete;
  ClientRead& operator=(const ClientRead&) = delete;

  // Other threads load data for someone who must not wait again, so they cache every block.
  static bool FillsBlockCache() {
    return (!is_current_ && DiskWait::current() == nullptr) || ++lookups_ % 8 == 0;
  }

 private:
  static constinit inline thread_local bool is_current_ = false;
  static constinit inline thread_local uint32_t lookups_ = 0;
  const bool outer_;
};

}  // namespace metastore::engine
