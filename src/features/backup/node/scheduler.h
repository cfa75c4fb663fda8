// Scheduler: takes incremental backups into the node's repository and applies the retention. The
// schedule follows from the newest manifest, so a restart neither skips nor adds a backup.
//
// Every backup reads back the stored files that it reuses. The newest one is also read after a
// start and once a day, and damage to it makes another backup due.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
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
  // When all files of the newest backup had last been written or read back; 0: not known.
  int64_t verified_ms() const { return verified_ms_; }
  bool found_damage() const { return found_damage_; }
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
  // Gives way to a backup that becomes due.
  void VerifyNewest(const Repository& repository, const Manifest& newest);
  Repository::Audit MakeAudit();
  void NoteDamage(const Status& cause);
  void NoteVerified(const Repository& repository, int64_t began_ns);

  const Node* const node_;
  const LogArchiver* const archiver_;
  Job* const job_;
  std::atomic<int64_t> newest_ms_{0};  // 0: there is no backup
  std::atomic<raft::Index> newest_index_{0};
  std::atomic<size_t> newest_ownership_{0};
  std::atomic<bool> is_on_data_disk_{false};
  std::atomic<int64_t> uploaded_s_{0};
  std::atomic<uint64_t> copied_bytes_{0};
  std::atomic<int64_t> verified_ms_{0};
  std::atomic<bool> found_damage_{false};

  // The job's thread.
  std::string newest_sharded_cluster_;
  std::set<std::string> damaged_files_;  // of the newest backup
  int64_t damage_found_ns_ = 0;
};

}  // namespace metastore::backup
