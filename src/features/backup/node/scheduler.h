// Scheduler: takes incremental backups into the node's repository and applies the retention. The
// schedule follows from the newest manifest, so a restart neither skips nor adds a backup.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "features/backup/node/job.h"
#include "features/backup/node/log_archiver.h"
#include "features/backup/node/node.h"
#include "features/backup/node/repository.h"
#include "machine/shards/shard_map.h"

namespace metastore::backup {

// A fingerprint that changes with each move into or out of the map's own shard.
size_t OwnershipOf(const std::optional<shards::ShardMap>& map);

class Scheduler {
 public:
  Scheduler(const Node* node, const LogArchiver* archiver, Job* job)
      : node_(node), archiver_(archiver), job_(job) {}

  // The job's thread.
  void Run();
  // kUnavailable: the cluster is not ready.
  Status BackUpIfDue();

  // Any thread.
  int64_t newest_ms() const { return newest_ms_; }
  size_t newest_ownership() const { return newest_ownership_; }
  bool is_on_data_disk() const { return is_on_data_disk_; }
  int64_t uploaded_s() const { return uploaded_s_; }
  uint64_t copied_bytes() const { return copied_bytes_; }
  // Entries after the newest backup are missing from the log archive. A backup is then due at once.
  bool has_gap() const { return newest_ms_ != 0 && newest_index_ < archiver_->gapless_after(); }

 private:
  bool IsDue() const;
  void NoteNewest(const Manifest& manifest);
  Status AwaitReadBarrier();
  Status BackUp(const Repository& repository);

  const Node* const node_;
  const LogArchiver* const archiver_;
  Job* const job_;
  std::atomic<int64_t> newest_ms_{0};  // 0: there is no backup
  std::atomic<raft::Index> newest_index_{0};
  std::atomic<size_t> newest_ownership_{0};
  std::atomic<bool> is_on_data_disk_{false};
  std::atomic<int64_t> uploaded_s_{0};
  std::atomic<uint64_t> copied_bytes_{0};
  std::string newest_sharded_cluster_;  // the job's thread
};

}  // namespace metastore::backup
