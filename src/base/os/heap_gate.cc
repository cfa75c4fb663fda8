#include "base/os/heap_gate.h"

#include <sys/mman.h>

#include <atomic>
#include <cstdlib>
#include <string>

#include "base/memory.h"
#include "base/mutex.h"
#include "base/os/pages.h"

#if METASTORE_LINUX
#include <jemalloc/jemalloc.h>
#endif

namespace metastore::heap_gate {
namespace {

constexpr std::chrono::milliseconds kLeastWait{20};
constexpr uint64_t kBytesPerWaitedMs = 128 << 10;
// A round that takes longer probably needs a lock whose holder is queued in the allocator, behind
// hundreds of threads that would each wait here in turn. From then on, they are only slowed down.
constexpr std::chrono::milliseconds kBlockedRound{500};
constexpr uint64_t kBlockedBytesPerUs = 32;
// jemalloc takes allocations of this size from a further arena. One that waits there does not hold
// up the small allocations that are made under the caches' locks, so it can wait much longer.
constexpr size_t kOversizeBytes = 8 << 20;
constexpr std::chrono::milliseconds kOversizeWait{3000};

std::atomic<int64_t> heap_bytes = 0;
std::atomic<int64_t> wake_level = INT64_MAX;
std::atomic<int64_t> wait_level = INT64_MAX;
thread_local bool is_keeper = false;

struct Rounds {
  Mutex mutex;
  CondVar wanted;
  CondVar ended;
  bool is_wanted GUARDED_BY(mutex) = false;
  uint64_t begun_count GUARDED_BY(mutex) = 0;
  uint64_t ended_count GUARDED_BY(mutex) = 0;
  // Small allocations that have come since the last round ended. Each makes the next wait longer,
  // so that little gets through during a slow round.
  uint64_t small_bytes GUARDED_BY(mutex) = 0;
  std::chrono::steady_clock::time_point first_small GUARDED_BY(mutex);
};
// It is never destroyed, because threads may allocate while the process exits.
Rounds* rounds = nullptr;

#if METASTORE_LINUX

constexpr size_t kLeastUnmappedBytes = 1 << 20;
extent_hooks_t* system_hooks = nullptr;
extent_hooks_t hooks;

// The hooks return false for success. The allocator is told that new and purged pages are not
// committed, so it must ask before it uses them.
bool Commit(extent_hooks_t* /*hooks*/, void* /*start*/, size_t /*size*/, size_t /*offset*/,
            size_t bytes, unsigned /*arena*/) {
  Take(bytes);
  return false;
}

bool Decommit(extent_hooks_t* /*hooks*/, void* start, size_t /*size*/, size_t offset, size_t bytes,
              unsigned /*arena*/) {
  if (!os::DiscardPages(static_cast<char*>(start) + offset, bytes)) return true;
  Return(bytes);
  return false;
}

// `ulimit -v` and `ulimit -d` also count the addresses that the allocator would keep for later.
bool Unmap(extent_hooks_t* /*hooks*/, void* start, size_t bytes, bool is_committed,
           unsigned /*arena*/) {
  if (bytes < kLeastUnmappedBytes || ::munmap(start, bytes) != 0) return true;
  if (is_committed) Return(bytes);
  return false;
}

void* Map(extent_hooks_t* /*hooks*/, void* at, size_t bytes, size_t alignment, bool* zero,
          bool* commit,  // NOLINT(readability-non-const-parameter): jemalloc's signature
          unsigned arena) {
  // Under such a limit, the unused rest of a rounded size would add up. After a refusal, the
  // allocator asks for the exact size.
  if (hooks.dalloc == Unmap && !*commit && bytes > kOversizeBytes) return nullptr;
  if (*commit) Take(bytes);
  bool writable = true;
  // jemalloc assumes that whatever precedes the middle of a mapping belongs to the same arena, and
  // merges it. A new mapping in the hole that Unmap has left must therefore end before the hole
  // does.
  const size_t gap = hooks.dalloc == Unmap ? alignment : 0;
  void* start =
      system_hooks->alloc(system_hooks, at, bytes + gap, alignment, zero, &writable, arena);
  if (start != nullptr && gap > 0) ::munmap(static_cast<char*>(start) + bytes, gap);
  if (start == nullptr && *commit) Return(bytes);
  return start;
}

// jemalloc's own hook can set up the calling thread's cache while it holds a lock which that needs,
// and so deadlocks a thread whose first use of the heap is to free something.
bool Merge(extent_hooks_t* /*hooks*/, void* /*first*/, size_t /*first_bytes*/, void* /*second*/,
           size_t /*second_bytes*/, bool /*is_committed*/, unsigned /*arena*/) {
  return false;
}

template <typename T>
T Exchange(const std::string& name, T* value) {
  T old{};
  size_t size = sizeof(old);  // NOLINT(bugprone-sizeof-expression): T may be a pointer
  os::Jemalloc()(name.c_str(), static_cast<void*>(&old), &size, static_cast<void*>(value),
                 value == nullptr ? 0 : size);
  return old;
}

void Attach(unsigned arena) {
  const std::string prefix = "arena." + std::to_string(arena);
  extent_hooks_t* own = &hooks;
  Exchange(prefix + ".extent_hooks", &own);
  size_t step_bytes = kOversizeBytes;
  if (hooks.dalloc == Unmap) Exchange(prefix + ".retain_grow_limit", &step_bytes);
}

#endif

}  // namespace

void Install() {
#if METASTORE_LINUX
  if (os::Jemalloc() == nullptr) return;
  rounds = new Rounds();
  system_hooks = Exchange<extent_hooks_t*>("arena.0.extent_hooks", nullptr);
  hooks = *system_hooks;
  hooks.alloc = Map;
  hooks.merge = Merge;
  hooks.commit = Commit;
  hooks.decommit = Decommit;
  if (server::HasAddressLimit()) hooks.dalloc = Unmap;
  // That arena exists only after its first use.
  void* volatile oversized = std::malloc(kOversizeBytes);
  const auto arenas = Exchange<unsigned>("arenas.narenas", nullptr);
  for (unsigned arena = 0; arena < arenas; ++arena) Attach(arena);
  heap_bytes += kOversizeBytes;
  std::free(oversized);
#endif
}

bool IsInstalled() { return rounds != nullptr; }

int64_t HeapBytes() { return heap_bytes; }

void Take(uint64_t bytes) {
  const int64_t level = heap_bytes += static_cast<int64_t>(bytes);
  if (level <= wake_level || is_keeper) return;
  const MutexLock lock(rounds->mutex);
  rounds->is_wanted = true;
  rounds->wanted.NotifyOne();
  if (level <= wait_level) return;
  const auto now = std::chrono::steady_clock::now();
  if (rounds->small_bytes == 0) rounds->first_small = now;
  auto deadline = now + kOversizeWait;
  if (bytes < kOversizeBytes) {
    rounds->small_bytes += bytes;
    deadline =
        now - rounds->first_small >= kBlockedRound
            ? now + std::chrono::microseconds(bytes / kBlockedBytesPerUs)
            : now + kLeastWait + std::chrono::milliseconds(rounds->small_bytes / kBytesPerWaitedMs);
  }
  const uint64_t round = rounds->begun_count + 1;
  while (rounds->ended_count < round && rounds->ended.WaitUntil(rounds->mutex, deadline)) {
  }
}

void Return(uint64_t bytes) { heap_bytes -= static_cast<int64_t>(bytes); }

void BecomeKeeper() {
  is_keeper = true;
#if METASTORE_LINUX
  auto arena = Exchange<unsigned>("arenas.create", nullptr);
  Attach(arena);
  Exchange("thread.arena", &arena);
  // What it evicts goes straight back to the allocator, and is not reused for what it copies.
  bool has_cache = false;
  Exchange("thread.tcache.enabled", &has_cache);
#endif
}

void AwaitRound(std::chrono::milliseconds interval) {
  const auto deadline = std::chrono::steady_clock::now() + interval;
  const MutexLock lock(rounds->mutex);
  while (!rounds->is_wanted && rounds->wanted.WaitUntil(rounds->mutex, deadline)) {
  }
  rounds->is_wanted = false;
  ++rounds->begun_count;
}

void WantRound() {
  const MutexLock lock(rounds->mutex);
  rounds->is_wanted = true;
  rounds->wanted.NotifyOne();
}

void EndRound(int64_t wake_bytes, int64_t wait_bytes) {
  const MutexLock lock(rounds->mutex);
  wake_level = wake_bytes;
  wait_level = wait_bytes;
  rounds->ended_count = rounds->begun_count;
  rounds->small_bytes = 0;
  rounds->ended.NotifyAll();
}

}  // namespace metastore::heap_gate
