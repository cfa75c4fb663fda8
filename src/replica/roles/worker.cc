#include "replica/roles/worker.h"

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "base/log.h"
#include "disk/volumes.h"
#include "engine/core/system_keys.h"
#include "machine/state_machine.h"
#include "replica/roles/disk_room.h"

namespace metastore::replica {

void Worker::Start() {
  flushed_ns_ = applied_ns_ = clock_->BootNs();
  LookAtDisk();
  thread_ = os::Thread([this] { Main(); });
}

void Worker::Stop() {
  inbox_.Close();
  thread_.Join();
}

void Worker::Main() {
  os::NameThread("worker");
  std::vector<std::function<void()>> tasks;
  for (;;) {
    bool closed =
        !inbox_.WaitAndTakeAllFor(std::chrono::nanoseconds(kMaintenanceIntervalNs), &tasks);
    for (std::function<void()>& task : tasks) task();
    if (closed) return;
    int64_t now_ns = clock_->BootNs();
    if (now_ns - last_maintenance_ns_ >= kMaintenanceIntervalNs) {
      last_maintenance_ns_ = now_ns;
      Maintain(now_ns);
    }
  }
}

void Worker::FlushIfDue(int64_t now_ns) {
  const raft::Index applied = options_.applied_index();
  if (std::exchange(last_applied_, applied) != applied) applied_ns_ = now_ns;
  if (applied <= last_flushed_) {
    flushed_ns_ = now_ns;
    busy_ns_at_flush_ = options_.apply_busy_ns();
  }
  const int64_t age_ns = now_ns - flushed_ns_;
  const bool frees_space =
      age_ns >= (disk_nearly_full() ? kMaxUnflushedWhenFullNs : kMaxUnflushedNs);
  const uint64_t logged = options_.log_bytes_written();
  const bool is_busy = logged - log_bytes_at_flush_ > options_.log_flush_bytes ||
                       options_.apply_busy_ns() - busy_ns_at_flush_ >= kMaxReplayNs;
  const raft::Index damaged = options_.log_damaged_through();
  if (frees_space || is_busy || (damaged > last_flushed_ && damaged <= applied)) {
    log_bytes_at_flush_ = logged;
    SurviveIfFull(engine_->Flush());
  }
}

void Worker::Maintain(int64_t now_ns) {
  LookAtDisk();
  options_.after_disk_check();
  FlushIfDue(now_ns);
  if (disk_nearly_full() || now_ns - applied_ns_ >= kIdleNs) options_.release_spare_log_files();
  std::optional<std::string> record = engine_->ReadFlushed(engine::kAppliedKey);
  const raft::Position flushed = record ? StateMachine::DecodeApplied(*record) : raft::Position();
  options_.maintain_log(flushed.index);
  if (std::exchange(last_flushed_, flushed.index) != flushed.index) {
    flushed_ns_ = now_ns;
    busy_ns_at_flush_ = options_.apply_busy_ns();
  } else if (options_.log_damaged_through() == 0) {
    return;
  }
  PostBack([this, flushed] { options_.on_flushed(flushed); });
}

bool Worker::HasRoomFor(uint64_t bytes) const {
  const uint64_t free = FreeDiskBytes(VolumeOf(options_.directory, engine::Part::kState));
  return free >= options_.disk_reserve_bytes && free - options_.disk_reserve_bytes >= bytes;
}

void Worker::LookAtDisk() {
  const std::string volume = engine::FullestVolume(options_.directory);
  uint64_t free = FreeDiskBytes(volume);
  bool nearly_full = free < options_.disk_reserve_bytes;
  if (nearly_full != disk_nearly_full_.load()) {
    if (nearly_full) {
      log::warn(
          "the disk is nearly full ({} bytes free, reserve {}): refusing writes that add data "
          "until {} has more",
          free, options_.disk_reserve_bytes, volume);
    } else {
      log::info("the disk has free space again ({} bytes free)", free);
    }
  }
  disk_nearly_full_.store(nearly_full);
}

}  // namespace metastore::replica
