// UsageFile: keeps the usage table across restarts, while the policy is LRU or LFU.
//
// The file is only a hint. It is not synced, and a missing or damaged part costs nothing but the
// records in it. One thread at a time.
//
//   file := (size:be32 crc32c:be32 wall_ms:be64 page)*      size and crc32c cover the last two
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/status.h"
#include "base/ticker.h"
#include "disk/layout.h"
#include "features/eviction/usage_table.h"

namespace metastore::eviction {

// The average disk bandwidth of periodic saves. A larger table is saved less often.
inline constexpr int64_t kUsageSaveBytesPerSecond = 256 << 10;

class UsageFile {
 public:
  // The pointers outlive the object.
  UsageFile(const std::string& data_directory, UsageTable* table, const Clock* clock)
      : path_(engine::PathOf(data_directory, engine::Part::kUsage)), table_(table), clock_(clock) {}

  // Merges the file into the table, up to the first damaged page.
  void Load();
  // Does nothing if the table has not changed. A failure is logged and leaves the previous file.
  void Save();
  // The same, within kUsageSaveBytesPerSecond.
  void SaveIfDue();

 private:
  int64_t NowMs() const { return clock_->BootNs() / 1'000'000; }
  Status Write(const std::string& path, int64_t* bytes);

  const std::string path_;
  UsageTable* const table_;
  const Clock* const clock_;
  uint64_t saved_changes_ = 0;
  int64_t due_ms_ = 0;
  bool failing_ = false;
};

// Loads the file, saves it periodically, and saves it once more when it is destroyed. It must be
// constructed before the log is replayed.
class UsageKeeper {
 public:
  UsageKeeper(const std::string& data_directory, UsageTable* table, const Clock* clock);
  ~UsageKeeper();
  UsageKeeper(const UsageKeeper&) = delete;
  UsageKeeper& operator=(const UsageKeeper&) = delete;

 private:
  UsageFile file_;
  std::optional<Ticker> ticker_;
};

}  // namespace metastore::eviction
