// DryRunner: loads what some work will read, with many disk reads in flight. Any thread.
//
// It runs the work on a View that never waits for a record, row or page, but notes it: a record or
// row looks absent, and a page throws unwind::DataMissing. It loads the noted ones together, and
// repeats both until nothing is missing. Dry runs have their own threads, so all that they share
// with the real work is the caches.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <utility>

#include "base/task_pool.h"
#include "engine/core/txn.h"
#include "engine/reads/disk_wait.h"

namespace metastore::engine {

// A Txn whose writes cannot be committed. `base` must outlive it.
std::unique_ptr<Txn> NewScratchTxn(const View& base);

// The real work reports its reads to its Trail with these.
inline void MarkRead(Family family, std::string_view key) {
  if (Trail* trail = SlowReadListener::trail()) [[unlikely]] {
    trail->OnRead(std::hash<std::string_view>()(key),
                  family == Family::kMeta ? Trail::kRecord : Trail::kLeaf);
  }
}
inline PageRef MarkRead(const PageId& id, PageRef page) {
  if (Trail* trail = SlowReadListener::trail(); trail != nullptr && page != nullptr) [[unlikely]] {
    trail->OnRead(id.Hash(), page->leaf() ? Trail::kLeaf : Trail::kBranch);
  }
  return page;
}

class DryRunner {
 public:
  static constexpr size_t kMaxRuns = 16;
  static constexpr size_t kMaxPasses = 64;
  static constexpr size_t kMaxReadsInFlight = 64;
  // The MemoryBudget of a command in a dry run.
  static constexpr uint64_t kCommandBytes = 16 << 20;
  // If a run makes no progress for this long, the real work continues. It may not even need the
  // read that hangs.
  static constexpr std::chrono::milliseconds kPatience{200};

  using NewView = std::function<std::unique_ptr<View>()>;
  // It may outlast the caller, so it must own its input. It may throw anything. Between its parts
  // it calls `poll`, which throws at a limit, as any later read then does.
  using Work = std::function<void(const View& view, const std::function<void()>& poll)>;

  struct Run {
    const std::shared_ptr<Trail> trail;
    std::atomic<bool> cancelled = false;
    std::atomic<uint64_t> progress = 0;
    std::atomic<size_t> loaded_bytes = 0;  // also by earlier runs, if still unused
    std::atomic<size_t> depth = 0;         // the passes that have missed something
    // How long its useful loads would have taken one by one, less the others and the CPU time.
    std::atomic<int64_t> gain_ns = 0;
    std::promise<void> end = {};
    const std::shared_future<void> ended = end.get_future();

    bool done() const {
      return ended.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    }
    // Waits for at most kPatience. True: the run has not ended, and is making progress.
    bool AwaitBriefly() const;
  };

  // Loaded data that waits to be used may fill a quarter of a block cache of this size.
  void SetCacheBytes(size_t bytes) { max_bytes_ = bytes / 4; }
  size_t max_bytes() const { return max_bytes_; }

  // Null if kMaxRuns are running. The run's thread shares the result.
  std::shared_ptr<Run> Start(NewView new_view, Work work, size_t max_passes = kMaxPasses,
                             std::shared_ptr<Trail> trail = std::make_shared<Trail>());

  // Call it when no more runs can start, and before destroying what they use.
  void AwaitIdle() const {
    while (const size_t running = running_) running_.wait(running);
  }

  // The slow reads of all runs so far, and how many of them had to follow each other.
  uint64_t reads() const { return reads_; }
  uint64_t rounds() const { return rounds_; }

 private:
  class Misses;
  class NotingView;
  struct Loads;

  void Repeat(const NewView& new_view, const Work& work, size_t max_passes,
              const std::shared_ptr<Run>& run);
  // Returns how long the loads would have taken one by one.
  int64_t LoadTogether(const std::shared_ptr<Loads>& loads);

  std::atomic<size_t> max_bytes_ = 32 << 20;
  std::atomic<size_t> running_ = 0;
  std::atomic<uint64_t> reads_ = 0;
  std::atomic<uint64_t> rounds_ = 0;
  TaskPool loaders_{"prefetch", kMaxReadsInFlight};
  TaskPool runners_{"dry-run", kMaxRuns};  // last, because its tasks use the other members
};

// Keeps dry runs that gain nothing from costing more than a quarter of the time that the real work
// waits for the disk anyway. One thread at a time.
class DryRunCredit {
 public:
  void OnSlowRead(int64_t ns) { Add(ns / 4); }
  void Add(int64_t ns) { ns_ = ns_ + ns < kMaxNs ? ns_ + ns : kMaxNs; }
  bool left() const { return ns_ > 0; }

 private:
  static constexpr int64_t kMaxNs = 20'000'000;
  int64_t ns_ = 0;
};

}  // namespace metastore::engine
