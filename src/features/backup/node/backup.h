// Backups: copies of the state for `metaStore new-cluster`, made while the node runs. The last one
// is `<data directory>/backup`, laid out as a data directory is, but without a log: what a node has
// promised to others is nothing to go back to. Its data files are links to the node's own, so it
// takes no space at first; it keeps what compaction and deletes would have given back. Its files
// are verified before it replaces the last one, which takes long and so has a thread of its own.
//
//   BACKUP   the IDENTITY of the node
//   db/      one generation of the engine
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/status.h"
#include "base/task_pool.h"
#include "disk/layout.h"
#include "engine/engine.h"
#include "features/backup/node/control.h"
#include "replica/replica.h"

namespace metastore::replica {

// Any thread.
class Backups {
 public:
  using Done = std::function<void(const Status&)>;

  // `changes` counts the writes that this run has applied.
  Backups(std::string data_directory, std::string backup_dir, engine::Engine* engine,
          const Clock* clock, std::function<uint64_t()> changes, uint64_t reserve_bytes);

  // False: one is being made, and `done` never runs. Otherwise the caller asks for a permission to
  // read: a node that has just started, or was away, has not applied all that is acknowledged.
  bool Begin(Done done);
  // The answer to that. Writes what is applied by now, and in the end puts it in the place of the
  // last backup. `done` runs on the thread of the saves.
  void Write(bool may_read);
  // Removes what a crash has left of one. Before the first Begin.
  void Tidy();
  // The one being made will not replace the last one. False: there is none, or it is too late.
  bool Cancel();
  // Cancels the one being made, and waits for its thread.
  void Stop();
  backup::BackupInfo info() const;
  // The directory of the last backup's engine files.
  std::string checkpoint() const;

 private:
  Status WriteFiles();
  Status FailIfCancelled() const;
  // Fails unless all three folders below may be replaced.
  Status CheckFolders() const;

  const std::string data_directory_;
  const std::string backup_dir_;  // the option
  const uint64_t reserve_bytes_;
  const std::string backup_ = PathOf(data_directory_, engine::Part::kSave);
  const std::string fresh_ = PathOf(data_directory_, engine::Part::kNewSave);
  const std::string old_ = PathOf(data_directory_, engine::Part::kOldSave);
  engine::Engine* const engine_;
  const Clock* const clock_;
  const std::function<uint64_t()> changes_;
  mutable Mutex mutex_;
  uint64_t saved_changes_ GUARDED_BY(mutex_) = 0;
  backup::BackupInfo info_ GUARDED_BY(mutex_);
  bool may_cancel_ GUARDED_BY(mutex_) = false;
  Done done_ GUARDED_BY(mutex_);  // of the one being made
  TaskPool thread_{"save", 1};
};

}  // namespace metastore::replica
