// Prefetcher: decides when log entries get a dry run (engine/reads/dry_runner.h), which loads their
// data with many disk reads in flight. Apply alone would make these reads one at a time.
//
// It does nothing until apply itself meets slow reads. Apply then pauses for a dry run of what it
// has left to do, and for a while each entry also gets one as soon as it is appended to the log.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>

#include "base/mutex.h"
#include "engine/engine.h"
#include "engine/reads/disk_wait.h"
#include "engine/reads/dry_runner.h"
#include "machine/item_check.h"
#include "raft/types.h"

namespace metastore::replica {

class Prefetcher final : public engine::SlowReadListener {
 public:
  // The engine outlives the object.
  Prefetcher(const engine::Engine* engine, raft::NodeId node, commands::CommandFinder find_command)
      : engine_(engine), node_(node), find_command_(find_command) {}
  // Waits for the reads in flight.
  ~Prefetcher();

  // --- any thread ------------------------------------------------------------------------------
  void SetCacheBytes(size_t bytes) { runner_.SetCacheBytes(bytes); }
  void OnAppended(std::span<const raft::Entry> entries);
  bool active() const { return entries_left_.load(std::memory_order_relaxed) > 0; }
  // The slow reads of apply and of its dry runs, and how many of them had to follow each other.
  uint64_t reads() const { return own_reads_ + runner_.reads(); }
  uint64_t rounds() const { return own_reads_ + runner_.rounds(); }

  // --- apply role ------------------------------------------------------------------------------
  // The first of these committed entries is applied next, in a SlowReadListener::Scope. They must
  // live until then. True: its dry run has not ended.
  bool BeginEntry(std::span<const raft::Entry> entries);
  // The entry's next commands are about to run, and `unread_bytes` of it remain. Waits for its dry
  // run, because apply would otherwise repeat the reads that are in flight.
  void Reach(size_t unread_bytes);

 private:
  using Run = engine::DryRunner::Run;
  struct Started {
    raft::Index first, last;
    std::shared_ptr<Run> run;
    bool counted = false;
  };

  void OnSlowRead(engine::SlowReads reads) override;
  void Await();
  void CountEnded(Started* started) REQUIRES(mutex_);
  void NoteDepth(size_t depth) REQUIRES(mutex_) { depths_[next_depth_++ % depths_.size()] = depth; }
  std::shared_ptr<Run> Start(std::span<const raft::Entry> entries, size_t unread_bytes,
                             std::shared_ptr<engine::Trail> trail) REQUIRES(mutex_);

  const engine::Engine* const engine_;
  const raft::NodeId node_;
  const commands::CommandFinder find_command_;
  // It is active for so many more entries, unless they need the disk.
  std::atomic<int> entries_left_ = 0;
  std::atomic<uint64_t> own_reads_ = 0;

  // Of the apply role.
  std::span<const raft::Entry> entries_;
  size_t unread_bytes_ = SIZE_MAX;
  std::shared_ptr<Run> awaited_;
  bool has_waited_ = false;     // in this entry
  raft::Index slow_entry_ = 0;  // of the last slow read that started no dry run

  Mutex mutex_;
  engine::DryRunCredit credit_ GUARDED_BY(mutex_);
  std::deque<Started> started_ GUARDED_BY(mutex_);  // for entries that apply has not passed
  // The last pass of a run only shows that nothing is missing. A run therefore ends after as many
  // passes as recent ones have needed. A slow read of apply lifts that limit for a while.
  std::array<size_t, 16> depths_ GUARDED_BY(mutex_) = {};
  size_t next_depth_ GUARDED_BY(mutex_) = 0;
  engine::DryRunner runner_;
};

}  // namespace metastore::replica
