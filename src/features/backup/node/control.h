// What commands and monitoring know of a node's backups. Server::Find gives the BackupControl.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "replica/replica.h"

namespace metastore::backup {

// Of BackupControl::StartSave, in wall clock time.
struct BackupInfo {
  int64_t started_ms = 0;  // of the one being made; 0: none is
  int64_t last_ms = 0;     // when the last one was ready; before the first: when the node started
  int64_t last_took_ms = -1;  // -1: there was none
  int64_t asked_ms = 0;       // when the last one was asked for; 0: none was in this run
  bool last_failed = false;
  int64_t stored_ms = 0;  // when the one on disk was made, also by an earlier run; 0: there is none
  uint64_t changes_since = 0;  // applied writes that changed data, since last_ms
  uint64_t held_bytes = 0;     // disk space that removing the one on disk would free

  // Downloads, scheduled backups and the log archive.
  uint64_t downloads = 0;    // in progress
  int64_t scheduled_ms = 0;  // when the newest backup in backup-dir was taken; 0: there is none
  int64_t verified_ms = 0;   // see Scheduler::verified_ms
  uint64_t scheduled_copied_bytes = 0;  // since the start
  size_t scheduled_ownership = 0;       // OwnershipOf the newest one
  bool is_on_data_disk = false;
  int64_t uploaded_s = 0;  // when backup-dir was last copied elsewhere; 0: never
  bool scheduled_failed = false;
  bool archives_log = false;
  bool archive_failed = false;
  raft::Index archived_index = 0;
  std::vector<replica::Alarm> alarms;
};

// The backups of a node. Any thread. A request with a lane is answered as a batch of one command.
class BackupControl {
 public:
  virtual ~BackupControl() = default;
  // A copy in the data directory (backup.h) of all that was acknowledged before this call, by any
  // node. False: one is being made.
  virtual bool StartSave() = 0;
  // The same, answered when the copy is ready.
  virtual void SubmitSave(replica::Lane lane, uint64_t ticket) = 0;
  // BGSAVE CANCEL. False: there is nothing to cancel.
  virtual bool CancelSave() = 0;
  // ARCHIVE BEGIN and ARCHIVE NEXT. The download ends when `owner` expires.
  virtual void BeginDownload(replica::Lane lane, uint64_t ticket,
                             std::weak_ptr<const void> owner) = 0;
  virtual void ContinueDownload(replica::Lane lane, uint64_t ticket,
                                std::weak_ptr<const void> owner) = 0;
  virtual BackupInfo Summary() const = 0;
};

}  // namespace metastore::backup
