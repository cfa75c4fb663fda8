// Prefetcher: loads what log entries will read into the caches before they are applied, with many
// disk reads in flight. Apply alone would make these reads one at a time.
//
// It reads through Views and changes no result. It is active only while a good share of the reads
// are slow; otherwise it only keeps a reference to each entry until that is applied.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "base/mutex.h"
#include "base/task_pool.h"
#include "commands/core/command_spec.h"
#include "engine/core/view.h"
#include "engine/reads/disk_wait.h"
#include "machine/proposal.h"
#include "raft/types.h"
#include "replica/prefetch/key_load.h"

namespace metastore::replica {

struct PrefetcherOptions {
  raft::NodeId node = 0;
  commands::CommandFinder find_command = nullptr;
  std::function<std::unique_ptr<engine::View>()> new_view;
  uint64_t (*slow_reads_of_thread)() = engine::SlowReadsOfThread;
  // If none of the loads that apply waits for ends within this time, it stops waiting.
  std::chrono::milliseconds patience{200};
};

class Prefetcher {
 public:
  static constexpr size_t kMaxThreads = 64;
  // No further item is planned while this many loads are ahead of apply.
  static constexpr size_t kMaxLoadsAhead = 1024;
  // What a slow read is assumed to add to a cache.
  static constexpr size_t kBlockBytes = 4 << 10;

  explicit Prefetcher(PrefetcherOptions options);
  // Waits for the reads in flight.
  ~Prefetcher();

  // --- any thread ------------------------------------------------------------------------------
  // Loads that apply has not used yet may fill a quarter of a cache of this size.
  void SetCacheBytes(size_t bytes);
  // Consecutive entries that were appended to the log or committed. They may repeat or replace
  // earlier ones.
  void OnAppended(std::span<const raft::Entry> entries) { Add(entries, /*committed=*/false); }
  void OnCommitted(std::span<const raft::Entry> entries) { Add(entries, /*committed=*/true); }
  // Only the apply role's own slow reads make this true.
  bool active() const { return active_.load(std::memory_order_relaxed); }

  // --- apply role ------------------------------------------------------------------------------
  // The calls for one entry come from one thread. True: its loads are not finished.
  bool BeginEntry(const raft::Entry& entry);
  // The entry's next commands are about to run, and `unread_bytes` of it remain. Waits for their
  // loads, because apply would otherwise repeat the reads that are in flight.
  void Reach(size_t unread_bytes);
  void EndEntry();

 private:
  // A place in the log, in ascending order.
  struct Place {
    raft::Index index = 0;
    size_t unread_bytes = SIZE_MAX;

    bool IsAfter(const Place& other) const {
      return index != other.index ? index > other.index : unread_bytes < other.unread_bytes;
    }
  };
  struct Job;
  struct Part {
    std::shared_ptr<Job> job;  // a running part may outlast the job's place in jobs_
    size_t number = 0;
  };
  struct Cursor {
    raft::Entry entry;
    EntryReader reader;
    bool own = false;  // the current batch
  };

  void Add(std::span<const raft::Entry> entries, bool committed);
  void Keep(const raft::Entry& entry, bool committed) REQUIRES(mutex_);
  // Forgets what apply has passed, counts its slow reads and plans further loads.
  void Advance(Place place);
  void AwaitLoads();
  void Plan() REQUIRES(mutex_);
  // False: all entries are planned.
  bool NextItem(Item* item) REQUIRES(mutex_);
  void DropFirstJob() REQUIRES(mutex_);
  void DropPlan() REQUIRES(mutex_);
  void Deactivate() REQUIRES(mutex_);
  void Earn(uint64_t slow_reads, uint64_t spent) REQUIRES(mutex_);

  bool HasRoom() const REQUIRES(mutex_);
  // Releases the mutex, and then calls more workers if there is work for them.
  void UnlockAndCall() RELEASE(mutex_);
  void Work();
  void Fork(const std::shared_ptr<Job>& job, size_t parts);
  void Finish(Job* job, size_t bytes) REQUIRES(mutex_);

  const PrefetcherOptions options_;
  std::atomic<bool> active_{false};
  // Of the apply role.
  raft::Index applying_ = 0;
  uint64_t counted_slow_reads_ = 0;

  Mutex mutex_;
  uint64_t credit_ GUARDED_BY(mutex_) = 0;  // how many loads may find nothing slow
  Place reached_ GUARDED_BY(mutex_);
  std::deque<raft::Entry> entries_ GUARDED_BY(mutex_);  // consecutive, and not applied
  size_t entry_bytes_ GUARDED_BY(mutex_) = 0;
  raft::Index planned_ GUARDED_BY(mutex_) = 0;  // the last entry that the cursor has opened
  std::optional<Cursor> cursor_ GUARDED_BY(mutex_);
  std::deque<std::shared_ptr<Job>> jobs_ GUARDED_BY(mutex_);  // in log order
  std::deque<Part> ready_ GUARDED_BY(mutex_);
  size_t max_loaded_bytes_ GUARDED_BY(mutex_) = 4 << 20;
  size_t loaded_bytes_ GUARDED_BY(mutex_) = 0;  // by jobs_
  size_t called_ GUARDED_BY(mutex_) = 0;        // workers that have not started yet
  size_t running_ GUARDED_BY(mutex_) = 0;       // parts
  size_t awaited_ GUARDED_BY(mutex_) = 0;       // unfinished jobs that apply waits for
  CondVar awaited_finished_;
  TaskPool pool_{"prefetch", kMaxThreads};  // last, because its tasks use the other members
};

}  // namespace metastore::replica
