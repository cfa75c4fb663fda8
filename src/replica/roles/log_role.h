// LogRole: makes durable what the raft role has written, in order. What comes during a sync shares
// the next one. A full disk is no failure: writes wait for room and this node acknowledges nothing,
// so that the others go on without it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/histogram.h"
#include "base/latency_events.h"
#include "base/os/thread.h"
#include "base/strand.h"
#include "wal/log_store.h"

namespace metastore::replica {

struct LogRoleOptions {
  std::string directory;  // on the disk that must have room
  uint64_t disk_reserve_bytes = 0;
  // Called by the thread that has written: everything up to this persist number is durable.
  std::function<void(uint64_t persist_number)> on_persisted;
  std::function<void(raft::Index upto)> on_compacted;
  // Called by the role's thread after each turn.
  std::function<void()> after_turn;
  LatencyEvents* latency_events = nullptr;  // of slow syncs; must be set
};

class LogRole {
 public:
  LogRole(LogRoleOptions options, engine::LogStore* log, const Clock* clock)
      : options_(std::move(options)), log_(log), clock_(clock) {}

  // --- main thread -----------------------------------------------------------------------------
  void Start();
  // What waits for room is dropped: nobody was told that it is durable.
  void Stop();

  // --- raft role -------------------------------------------------------------------------------
  // Done after the next TryWrite or Call. TryWrite takes only a write that `is_awaited` by clients.
  void Write(uint64_t persist_number, engine::LogWrite write, bool is_awaited = true);
  void Compact(raft::Position upto, const raft::Membership& membership);
  void PutRecord(std::string name, std::string value);
  void ReleaseSpares() {
    if (strand_.empty()) strand_.Put(ReleaseTask{});  // they must not pile up on a hung disk
  }

  // --- any thread ------------------------------------------------------------------------------
  // Writes and syncs what waits in this thread, if it is little, the last sync was quick and nobody
  // else is at it. True: it did.
  bool TryWrite();
  // Calls LogStore::Maintain, unless the disk is full. The state is durable up to `flushed`.
  void Maintain(raft::Index flushed) {
    if (!awaits_maintenance_.exchange(true)) strand_.Put(MaintainTask{flushed});
  }
  // Has the role's thread do what waits.
  void Call() { strand_.CallIfWaiting(); }
  bool syncs_are_quick() const;
  bool waits_for_room() const { return waits_for_room_.load(); }
  uint64_t syncs() const { return syncs_.load(); }
  const PublishedHistogram& sync_latency() const { return sync_latency_; }
  uint64_t bytes_written() const { return bytes_written_.load(); }
  uint64_t disk_bytes() const { return log_->DiskBytes(); }

 private:
  struct WriteTask {
    uint64_t persist_number;
    engine::LogWrite write;
    bool is_awaited;
  };
  struct CompactTask {
    raft::Position upto;
    raft::Membership membership;
  };
  struct RecordTask {
    std::string name;
    std::string value;
  };
  struct ReleaseTask {};
  struct MaintainTask {
    raft::Index flushed;
  };
  using Task = std::variant<WriteTask, CompactTask, RecordTask, ReleaseTask, MaintainTask>;

  void Main();
  static uint64_t BytesOfTask(const Task& task);
  // Does the first of `waiting_` that the disk has space for, and the compactions that can pass the
  // rest: the space that is missing may be the log's own.
  void DoWhatFits();
  bool HasRoom(uint64_t bytes);
  // The same, but true during a short dip of the free space too. The role's thread only.
  bool MayWrite(uint64_t bytes);
  void Do(std::vector<Task>& tasks);

  const LogRoleOptions options_;
  engine::LogStore* const log_;
  const Clock* const clock_;
  Strand<Task> strand_;
  std::vector<Task> waiting_;  // for free space; the role's thread only
  raft::Index flushed_ = 0;    // at the last maintenance
  os::Thread thread_;
  std::atomic<bool> awaits_maintenance_{false};
  std::atomic<int64_t> sync_ns_{0};  // of the last one
  std::atomic<bool> waits_for_room_{false};
  std::atomic<uint64_t> free_disk_bytes_{0};
  std::atomic<int64_t> asked_disk_ns_{INT64_MIN / 2};  // for them
  std::atomic<bool> is_in_dip_{false};
  int64_t dip_end_ns_ = 0;
  uint64_t dip_end_bytes_ = 0;  // of bytes_written_
  std::atomic<bool> stopping_{false};
  std::atomic<uint64_t> syncs_{0};
  PublishedHistogram sync_latency_;
  std::atomic<uint64_t> bytes_written_{0};
};

}  // namespace metastore::replica
