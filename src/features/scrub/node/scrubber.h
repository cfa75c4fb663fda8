// Scrubber: a thread that verifies all files of a node, one at a time, and reports damage to
// engine::Damage. One pass is a scrub.
//
// A scrub visits the files in the order of a hash of their path and the node's ID. Nodes therefore
// start at different files, and one number says where to resume after a restart. A file that is
// created during a scrub waits for the next one.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/ticker.h"
#include "disk/data_directory.h"
#include "disk/repair_record.h"
#include "features/scrub/node/files.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "wal/log_store.h"

namespace metastore::scrub {

struct OptionValues {
  int64_t interval_s = 0;   // 0: only on request
  int64_t bytes_per_s = 0;  // 0: no limit
};

struct Progress {
  // These are stored in the file SCRUB (disk/README.md). Times are Unix times.
  int64_t created_s = 0;    // when the node first ran with a scrubber
  int64_t started_s = 0;    // of the current or the last scrub
  int64_t completed_s = 0;  // of the last scrub that could read every file; 0: there was none
  uint64_t position = 0;    // the least hash that is left to verify; 0: no scrub is unfinished
  bool failed = false;      // the current or the last scrub has left a file unread

  bool is_requested = false;
  bool is_running = false;
  uint64_t done_bytes = 0;
  uint64_t total_bytes = 0;
  // Since the process started.
  uint64_t scrubs = 0;
  uint64_t read_bytes = 0;
  uint64_t errors = 0;
};

class Scrubber final : public server::NodeService {
 public:
  explicit Scrubber(const server::NodeParts& parts);
  void Start() override;
  // Waits for one read at most, or for the flush with which a scrub begins.
  void Stop() override;

  // Any thread. The scrub starts after the current one, so it reads every file after this call.
  void Request();
  Progress progress() const;
  OptionValues options() const;
  int64_t RepairsOfLastDay() const;

 private:
  int64_t NowS() const { return server_.clock().WallMs() / 1000; }
  void Tick();
  bool BeginIfDue();
  Status Scrub();
  // Fails only if the scrub is cancelled.
  Status Note(const Status& result);
  // Reports the damage that it finds.
  Status Verify(const File& file);
  void RepairIdentity();
  Status Pace(uint64_t bytes);
  void Save();
  template <class Change>
  void Update(const Change& change) {
    const MutexLock lock(mutex_);
    change(progress_);
  }

  server::Server& server_;
  engine::Engine* const engine_;
  const engine::LogStore* const log_;
  const std::string directory_;
  const Result<engine::Identity> identity_ = engine::DataDirectory::Peek(directory_);
  const uint32_t node_id_;
  const engine::RepairRecord repairs_{directory_};  // every repair restarts the process
  std::atomic<bool> is_stopping_ = false;
  mutable Mutex mutex_;
  Progress progress_ GUARDED_BY(mutex_);

  // The scrubber's thread.
  bool is_scheduled_ = false;  // the running scrub was not requested
  int64_t paced_ns_ = 0;
  int64_t saved_ns_ = 0;
  std::string saved_;

  std::optional<Ticker> ticker_;
};

}  // namespace metastore::scrub
