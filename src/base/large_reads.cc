#include "base/large_reads.h"

#include <atomic>
#include <chrono>
#include <map>
#include <thread>

#include "base/mutex.h"

namespace metastore::large_reads {
namespace {

// A script stops within milliseconds. The limit protects an I/O thread from one that hangs.
constexpr std::chrono::milliseconds kMaxWaitForStop{500};

struct Holding {
  uint64_t bytes = 0;
  std::thread::id thread;
};

struct Holders {
  Mutex mutex;
  CondVar ended;
  std::map<const MemoryBudget*, Holding> all GUARDED_BY(mutex);
  std::atomic<const MemoryBudget*> stopping = nullptr;
  std::chrono::steady_clock::time_point waits_end GUARDED_BY(mutex);
  uint64_t stops GUARDED_BY(mutex) = 0;
};
Holders holders;

}  // namespace

void Hold(const MemoryBudget* read, uint64_t bytes) {
  const MutexLock lock(holders.mutex);
  holders.all[read] = {bytes, std::this_thread::get_id()};
}

void End(const MemoryBudget* read) {
  const MutexLock lock(holders.mutex);
  holders.all.erase(read);
  if (holders.stopping != read) return;
  holders.stopping = nullptr;
  ++holders.stops;
  holders.ended.NotifyAll();
}

bool MustStop(const MemoryBudget* read) { return holders.stopping == read; }

bool StopLargerThan(uint64_t bytes) {
  const MutexLock lock(holders.mutex);
  const MemoryBudget* largest = nullptr;
  for (const auto& [read, holding] : holders.all) {
    if (holding.bytes <= bytes || holding.thread == std::this_thread::get_id()) continue;
    largest = read;
    bytes = holding.bytes;
  }
  if (largest == nullptr) return false;
  if (holders.stopping.exchange(largest) != largest)
    holders.waits_end = std::chrono::steady_clock::now() + kMaxWaitForStop;
  const uint64_t stops = holders.stops;
  while (holders.stops == stops && std::chrono::steady_clock::now() < holders.waits_end) {
    holders.ended.WaitUntil(holders.mutex, holders.waits_end);
  }
  return holders.stops != stops;
}

}  // namespace metastore::large_reads
