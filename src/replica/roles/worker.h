// Worker: a thread for what takes long and nobody waits for. It does the disk work of snapshots,
// runs the local steps of background jobs, flushes the engine to bound replay, and checks whether
// the disk has free space.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/mailbox.h"
#include "base/os/thread.h"
#include "engine/engine.h"
#include "raft/types.h"
#include "replica/full_disk.h"

namespace metastore::replica {

inline constexpr int64_t kMaintenanceIntervalNs = 500'000'000;
// Beside log-flush, unflushed entries are flushed after this much time spent applying them, and at
// this age.
inline constexpr int64_t kMaxReplayNs = 5'000'000'000;
inline constexpr int64_t kMaxUnflushedNs = 600'000'000'000;
// The same age while the disk is nearly full.
inline constexpr int64_t kMaxUnflushedWhenFullNs = 3'000'000'000;
// After this long without a write the log gives up its spare files.
inline constexpr int64_t kIdleNs = 30'000'000'000;

struct WorkerOptions {
  std::string directory;  // the data directory
  uint64_t disk_reserve_bytes = 0;
  uint64_t log_flush_bytes = 0;  // the log may grow so much between two flushes
  std::function<uint64_t()> log_bytes_written;
  // Runs `done` in the raft role.
  std::function<void(std::function<void()> done)> post_back;
  // Called there: the state machine is durable up to `flushed`.
  std::function<void(raft::Position flushed)> on_flushed;
  std::function<raft::Index()> applied_index = [] { return raft::Index{0}; };
  std::function<int64_t()> apply_busy_ns = [] { return int64_t{0}; };
  std::function<void()> release_spare_log_files = [] {};
  std::function<void()> after_disk_check = [] {};
  std::function<void(raft::Index flushed)> maintain_log = [](raft::Index) {};
  std::function<raft::Index()> log_damaged_through = [] { return raft::Index{0}; };
};

class Worker {
 public:
  Worker(WorkerOptions options, engine::Engine* engine, const Clock* clock)
      : options_(std::move(options)), engine_(engine), clock_(clock) {}

  // --- main thread -----------------------------------------------------------------------------
  // Has looked at the disk when it returns.
  void Start();
  // Does what was posted before it.
  void Stop();

  // --- any thread ------------------------------------------------------------------------------
  // Runs `work` on the worker's thread, in the order of the calls.
  void Post(std::function<void()> work) { inbox_.Put(std::move(work)); }
  // From the worker's thread: runs `done` in the raft role.
  void PostBack(std::function<void()> done) { options_.post_back(std::move(done)); }
  // So much can be written without taking from the reserve.
  bool HasRoomFor(uint64_t bytes) const;
  // Less than the reserve is free.
  bool disk_nearly_full() const { return disk_nearly_full_.load(std::memory_order_relaxed); }

 private:
  void Main();
  void Maintain(int64_t now_ns);
  void FlushIfDue(int64_t now_ns);
  void LookAtDisk();

  const WorkerOptions options_;
  engine::Engine* const engine_;
  const Clock* const clock_;
  Mailbox<std::function<void()>> inbox_;
  os::Thread thread_;
  int64_t last_maintenance_ns_ = 0;
  uint64_t log_bytes_at_flush_ = 0;
  raft::Index last_flushed_ = 0;
  int64_t flushed_ns_ = 0;  // when nothing was unflushed, or the last flush was noticed
  int64_t busy_ns_at_flush_ = 0;
  raft::Index last_applied_ = 0;
  int64_t applied_ns_ = 0;  // when that changed
  std::atomic<bool> disk_nearly_full_{false};
};

}  // namespace metastore::replica
