// DiskReaders: the threads on which clients' reads wait for the disk or run long
// scripts. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/task_pool.h"
#include "engine/reads/dry_runner.h"

namespace metastore::server {

// Further reads wait in order. Each client has at most one that it needs.
inline constexpr size_t kMaxDiskReaders = 256;
inline constexpr size_t kMaxScriptThreads = 16;
// Reads that wait for memory have threads of their own, so that they hold up no small read.
inline constexpr size_t kMaxLargeReaders = 8;

class DiskReaders {
 public:
  void Run(std::function<void()> read) { pool_.Run(Counted(std::move(read))); }
  // See TaskPool::Run for `owner`.
  void Run(std::function<void()> read, std::weak_ptr<void> owner, bool is_large) {
    (is_large ? large_ : pool_).Run(Counted(std::move(read)), std::move(owner));
  }
  // Call it when no more reads can start, and before destroying what they report to.
  void AwaitIdle() const {
    while (const uint64_t pending = pending_) pending_.wait(pending);
    dry_runner_.AwaitIdle();
  }
  // Loading ahead stops here, which leaves threads for the reads that clients wait for.
  bool may_load_ahead() const { return pending_ < kMaxDiskReaders / 2; }

  // A script may never end, so it must not hold one of the disk readers. These threads have a low
  // priority, so that endless scripts take only the processor time that others leave.
  TaskPool& scripts() { return scripts_; }
  engine::DryRunner& dry_runner() { return dry_runner_; }

  uint64_t pending() const { return pending_; }
  uint64_t total() const { return total_; }

 private:
  // A read is pending until its task is destroyed, whether that has run or was dropped.
  std::function<void()> Counted(std::function<void()> read) {
    ++pending_;
    ++total_;
    const std::shared_ptr<void> count(nullptr, [this](void*) {
      if (--pending_ == 0) pending_.notify_all();
    });
    return [count, read = std::move(read)] { read(); };
  }

  std::atomic<uint64_t> pending_ = 0;
  std::atomic<uint64_t> total_ = 0;
  engine::DryRunner dry_runner_;
  TaskPool pool_{"disk-read", kMaxDiskReaders};
  TaskPool large_{"disk-read", kMaxLargeReaders};
  TaskPool scripts_{"script", kMaxScriptThreads, /*niceness=*/15};
};

}  // namespace metastore::server
