// LogArchiver: copies applied entries from the Raft log to the node's repository. It runs whatever
// the node's Raft role: committed entries are the same everywhere, so a leader change needs no
// hand-off. Its position is the last segment, and it keeps no other durable state.
#pragma once

#include <atomic>
#include <string>

#include "engine/core/system_keys.h"
#include "features/backup/node/job.h"
#include "features/backup/node/node.h"
#include "features/backup/node/repository.h"

namespace metastore::backup {

// A segment ends with the entries that take it past this size.
inline constexpr uint64_t kSegmentBytes = 64 << 20;

class LogArchiver {
 public:
  LogArchiver(const Node* node, Job* job) : node_(node), job_(job) {}

  // The job's thread. Run makes a last attempt after the job is cancelled.
  void Run();
  // Archives what is applied by now.
  Status CatchUp();

  // Any thread. The archive holds (gapless_after, archived]; both are 0 until it has been read.
  raft::Index archived() const { return archived_; }
  raft::Index gapless_after() const { return gapless_after_; }
  // Starts the next attempt without waiting for the interval.
  void Hurry() { hurry_ = true; }

 private:
  Status Resume(const Repository& repository, const std::string& cluster_key);
  Status WriteSegment(const Repository& repository, const std::string& cluster_key,
                      const engine::Applied& applied, int64_t applied_ms);

  const Node* const node_;
  Job* const job_;
  // Empty after a failure, which leaves the contents of the repository unknown.
  std::string last_segment_;
  std::string archiving_mark_;  // empty until it has been written
  std::atomic<raft::Index> archived_{0};
  std::atomic<raft::Index> gapless_after_{0};
  std::atomic<bool> hurry_{false};
};

}  // namespace metastore::backup
