// BackupService: a node's SAVE, downloads, scheduled backups and log archive, and their alarms.
// Only its own threads touch backup-dir, so a volume that hangs cannot stall the node.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "features/backup/node/backup.h"
#include "features/backup/node/downloads.h"
#include "features/backup/node/job.h"
#include "features/backup/node/log_archiver.h"
#include "features/backup/node/node.h"
#include "features/backup/node/scheduler.h"
#include "replica/part.h"
#include "replica/replica.h"
#include "replica/roles/worker.h"

namespace metastore::backup {

struct BackupServiceOptions {
  Options backup;
  std::string directory;  // the node's data directory
  uint64_t disk_reserve_bytes = 0;
  uint64_t log_flush_bytes = 0;
  replica::PartHost host;
  replica::Replica* replica = nullptr;
};

class BackupService : public BackupControl, public replica::Part {
 public:
  BackupService(BackupServiceOptions options, const Clock* clock);

  void Start() override;
  // Archives the remaining entries. If backup-dir hangs, it ends the process.
  void Stop() override;

  // Any thread.
  bool StartSave() override {
    return StartSave([](const Status&) {});
  }
  void SubmitSave(replica::Lane lane, uint64_t ticket) override;
  bool CancelSave() override { return saves_.Cancel(); }
  void BeginDownload(replica::Lane lane, uint64_t ticket, Downloads::Owner owner) override;
  void ContinueDownload(replica::Lane lane, uint64_t ticket, Downloads::Owner owner) override;
  BackupInfo Summary() const override;

  // An archive that is too far behind loses its claim on the log.
  raft::Index HoldLog(raft::Position flushed) override;
  std::optional<raft::Position> PollLogHold(int64_t now_ns) override;
  // Measures and limits the disk space that backups hold.
  void WatchDisk() override;

 private:
  bool StartSave(replica::Backups::Done done);
  Downloads::Done ReplyWithPiece(replica::Lane lane, uint64_t ticket);
  raft::Index KeepLogAfter();
  bool SaveFillsDisk() const { return held_bytes_ > 0 && worker_->disk_nearly_full(); }
  std::string HeldSpaceMessage() const;

  const BackupServiceOptions options_;
  replica::Worker* const worker_;
  const Node node_;
  replica::Backups saves_;
  Job download_job_{"backup download", node_.clock};
  Job archive_job_{"log archive", node_.clock};
  Job schedule_job_{"backup schedule", node_.clock};
  Downloads downloads_{&node_, &download_job_};
  LogArchiver archiver_{&node_, &archive_job_};
  Scheduler scheduler_{&node_, &archiver_, &schedule_job_};

  std::atomic<uint64_t> held_bytes_{0};
  std::atomic<bool> is_short_of_space_{false};
  bool warned_of_held_space_ = false;  // the worker's thread

  // Raft role.
  raft::Position flushed_;
  raft::Index kept_after_ = UINT64_MAX;
  int64_t polled_ns_ = 0;
};

}  // namespace metastore::backup
