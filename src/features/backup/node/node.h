// What downloads, scheduled backups and the log archiver need of the running node. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>

#include "base/clock.h"
#include "base/status.h"
#include "disk/layout.h"
#include "disk/volumes.h"
#include "engine/engine.h"
#include "wal/log_store.h"

namespace metastore::backup {

struct Options {
  std::string directory;
  int64_t interval_ms = 0;
  size_t keep = 1;
  int64_t max_age_ms = 0;  // 0: no limit
  uint64_t bytes_per_second = 0;
  bool archives_log = false;
  int64_t archive_interval_ms = 0;
  uint64_t max_backlog_bytes = 0;
};

struct Node {
  // The Raft log reuses its files, so what they have taken already is not needed a second time.
  uint64_t Headroom() const {
    uint64_t taken = 0;
    std::error_code error;
    for (std::filesystem::directory_iterator
             file(PathOf(data_directory, engine::Part::kLog), error),
         end;
         !error && file != end; file.increment(error)) {
      std::error_code deleted;
      const uintmax_t size = file->file_size(deleted);
      if (!deleted) taken += size;
    }
    return headroom_bytes - std::min(taken, log_files_bytes);
  }
  // Whether writing that much more would leave the data disk with less than the headroom.
  bool IsShortOfSpace(uint64_t bytes = 0) const {
    return free_bytes(engine::FullestVolume(data_directory)) < Headroom() + bytes;
  }
  // The free space that backup-dir must have for a write of that size, which may take only
  // `borrowed_bytes` of the data disk's headroom. Device numbers do not show which file systems
  // share a pool, but those that do run short together.
  uint64_t SpaceNeededFor(uint64_t bytes, uint64_t borrowed_bytes = 0) const {
    return bytes + (IsShortOfSpace(bytes) ? Headroom() - borrowed_bytes : 0);
  }
  Status CheckSpaceFor(uint64_t bytes, uint64_t borrowed_bytes = 0) const {
    if (!IsShortOfSpace(bytes) ||
        free_bytes(options.directory) >= SpaceNeededFor(bytes, borrowed_bytes)) {
      return Status::Ok();
    }
    return {Code::kNoSpace, "writing to " + options.directory +
                                " could fill the data disk; free space or move backup-dir to "
                                "another volume"};
  }

  Options options;
  std::string data_directory;
  engine::Engine* engine = nullptr;
  const engine::LogStore* log = nullptr;
  const Clock* clock = nullptr;
  uint64_t headroom_bytes = 0;
  uint64_t log_files_bytes = 0;  // the part of it that is for the files of the Raft log
  uint64_t lendable_bytes = 0;   // another part, which a backup may borrow until it has pruned
  std::function<uint64_t(const std::string& directory)> free_bytes;
  // Calls `done`, on any thread, when the engine holds every write that any node acknowledged
  // before this call, or with false if there is no quorum.
  std::function<void(std::function<void(bool granted)> done)> read_barrier;
};

// For a repository that is ahead of its node, or differs from it.
inline Status RolledBack(const std::string& repository) {
  return Status::InvalidArgument(
      repository +
      " has entries that this node does not have, so the data directory was rolled "
      "back; move that repository out of backup-dir");
}

}  // namespace metastore::backup
