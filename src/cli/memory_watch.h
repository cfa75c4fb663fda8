// MemoryWatch: keeps the node's resident memory within its total while commands borrow from it.
//
// When memory is short, it returns the allocator's free pages to the system and then shrinks the
// caches. Some memory cannot give way, such as the index of ONCE tokens. If that leaves less than
// command-memory, the node offers its peers a smaller budget, so that a large command is refused
// instead of killing all replicas.
//
// It also allows huge pages while the heap is large and memory is not short. They save misses of
// the processor's TLB, but would multiply the resident size of a small node. Any thread.
#pragma once

#include <array>
#include <cstdint>

#include "base/mutex.h"
#include "base/ticker.h"
#include "config/config.h"
#include "engine/engine.h"
#include "replica/replica.h"

namespace metastore {

class MemoryWatch {
 public:
  // The pointers outlive the object. No command may run while it is made or destroyed.
  MemoryWatch(const server::Config* config, engine::Engine* engine, replica::Replica* replica);
  ~MemoryWatch();
  MemoryWatch(const MemoryWatch&) = delete;
  MemoryWatch& operator=(const MemoryWatch&) = delete;

  // Call it once a second, on one thread and after the replica has started. It may wait for
  // RocksDB.
  void OfferCommandMemory();

 private:
  void Check();
  // See MemoryBudget::MakeRoom.
  void MakeRoom(uint64_t bytes, bool is_write);
  void SetCachesSmall(bool small);

  const server::Config* const config_;
  engine::Engine* const engine_;
  replica::Replica* const replica_;

  Mutex mutex_;
  int checks_until_regrowth_ GUARDED_BY(mutex_) = 0;  // 0: the caches have their full size

  // What a command could have had in each of the last seconds.
  std::array<uint64_t, 4> room_bytes_;
  uint64_t option_bytes_ = 0;
  uint64_t offered_bytes_ = 0;
  Ticker ticker_;
};

}  // namespace metastore
