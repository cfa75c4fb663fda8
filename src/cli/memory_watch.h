// MemoryWatch: gives the caches the memory that nothing else holds, and takes it back before the
// heap grows past the node's budget (base/os/heap_gate.h).
//
// Some memory cannot give way, such as the index of ONCE tokens. If that leaves less than
// command-memory, the node offers its peers a smaller budget, so that a large command is refused
// instead of killing all replicas.
//
// An entry keeps the budget that it was given. If the node's limit has fallen since, apply waits
// for more memory, because the kernel would otherwise kill the node at every replay.
//
// It also allows huge pages while the heap is large and memory is not short. They save misses of
// the processor's TLB, but would multiply the resident size of a small node.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "base/os/thread.h"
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
  void OfferCommandMemory(uint64_t client_bytes);
  // The node stops. If apply waits for memory, the process exits.
  void EndWaits() { ends_waits_ = true; }

 private:
  void Keep();
  void FitCaches(const server::Settings& settings);
  // See MemoryBudget::MakeRoom.
  void MakeRoom(uint64_t bytes, uint64_t total_bytes);
  uint64_t BytesBesideCaches() const;
  void AwaitLimit(uint64_t bytes, uint64_t total_bytes);

  const server::Config* const config_;
  engine::Engine* const engine_;
  replica::Replica* const replica_;

  // Of the keeper thread: the recent peak of all that is not a cache.
  double others_bytes_ = 0;
  std::chrono::steady_clock::time_point last_round_;
  int64_t spare_bytes_ = 0;

  // What a command could have had in each of the last seconds, and the same without the clients,
  // which end with the process.
  using Room = std::pair<uint64_t, uint64_t>;
  std::array<Room, 4> rooms_;
  uint64_t option_bytes_ = 0;
  Room offered_;
  std::atomic<bool> had_large_write_ = false;

  std::atomic<bool> is_stopping_ = false;
  std::atomic<bool> ends_waits_ = false;
  os::Thread keeper_;
};

}  // namespace metastore
