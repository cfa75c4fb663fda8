#include "replica/worker.h"

#include <sys/prctl.h>

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log.h"
#include "engine/core/system_keys.h"
#include "replica/disk_room.h"
#include "replica/state/state_machine.h"

namespace metastore::replica {
namespace {

constexpr uint64_t kMaintenancesPerReclaim = 4;

}  // namespace

bool SurviveIfFull(const Status& status) {
  if (status.ok()) return true;
  CHECK_MSG(status.code() == Code::kNoSpace || status.code() == Code::kBusy, status.message());
  log::warn("{}", status.message());
  return false;
}

void Worker::Start() {
  flushed_ns_ = applied_ns_ = clock_->BootNs();
  LookAtDisk();
  thread_ = std::thread([this] { Main(); });
}

void Worker::Stop() {
  inbox_.Close();
  thread_.join();
}

void Worker::Main() {
  prctl(PR_SET_NAME, "worker");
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
  if (std::exchange(last_applied_, applied) != applied) {
    applied_ns_ = now_ns;
    wrote_since_compaction_ = true;
  }
  if (applied <= last_flushed_) {
    flushed_ns_ = now_ns;
    busy_ns_at_flush_ = options_.apply_busy_ns();
  }
  const int64_t age_ns = now_ns - flushed_ns_;
  const bool quiet = now_ns - applied_ns_ >= kQuietNs;
  const bool frees_space = age_ns >= kMaxUnflushedNs ||
                           (disk_nearly_full() && age_ns >= kQuietNs) ||
                           ((quiet || age_ns >= kMaxDeletionAgeNs) && engine_->HasManyDeletions());
  const uint64_t logged = options_.log_bytes_written();
  const bool is_busy = logged - log_bytes_at_flush_ > options_.log_flush_bytes ||
                       options_.apply_busy_ns() - busy_ns_at_flush_ >= kMaxReplayNs;
  if (frees_space || is_busy) {
    log_bytes_at_flush_ = logged;
    SurviveIfFull(engine_->Flush());
    // Under load RocksDB compacts by itself.
    compacts_deletions_ = frees_space || disk_nearly_full();
  }
  if (quiet && std::exchange(wrote_since_compaction_, false)) compacts_deletions_ = true;
}

void Worker::Maintain(int64_t now_ns) {
  LookAtDisk();
  options_.after_disk_check();
  FlushIfDue(now_ns);
  if (++maintenances_ % kMaintenancesPerReclaim == 0) {
    SurviveIfFull(engine_->ReclaimSpace());
    if (disk_nearly_full() || now_ns - applied_ns_ >= kIdleNs) options_.release_spare_log_files();
  }
  if (compacts_deletions_) {
    const Result<bool> more = engine_->CompactDeletions(/*urgent=*/disk_nearly_full());
    compacts_deletions_ = SurviveIfFull(more.status()) && *more;
  }
  SurviveIfFull(engine_->CollectBlobs(/*urgent=*/disk_nearly_full()));
  std::optional<std::string> record = engine_->ReadFlushed(engine::kAppliedKey);
  if (!record) return;
  raft::Position flushed = StateMachine::DecodeApplied(*record);
  if (flushed.index == last_flushed_) return;
  last_flushed_ = flushed.index;
  flushed_ns_ = now_ns;
  busy_ns_at_flush_ = options_.apply_busy_ns();
  PostBack([this, flushed] { options_.on_flushed(flushed); });
}

bool Worker::HasRoomFor(uint64_t bytes) const {
  const uint64_t free = FreeDiskBytes(options_.directory);
  return free >= options_.disk_reserve_bytes && free - options_.disk_reserve_bytes >= bytes;
}

void Worker::LookAtDisk() {
  uint64_t free = FreeDiskBytes(options_.directory);
  bool nearly_full = free < options_.disk_reserve_bytes;
  if (nearly_full != disk_nearly_full_.load()) {
    if (nearly_full) {
      compacts_deletions_ = true;
      log::warn(
          "the disk is nearly full ({} bytes free, reserve {}): refusing writes that add data",
          free, options_.disk_reserve_bytes);
    } else {
      log::info("the disk has free space again ({} bytes free)", free);
    }
  }
  disk_nearly_full_.store(nearly_full);
}

}  // namespace metastore::replica
