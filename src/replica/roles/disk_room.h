// Whose disks are nearly full: each node tells the others every second. Where a majority has no
// room every node refuses writes that grow the data. raft role.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "raft/types.h"

namespace metastore::replica {

// Below half of the reserve, within these bounds, the log is not appended to. What is left is for
// flushes of what the log holds already, and for cutting it.
inline constexpr uint64_t kMinLogFloorBytes = 16 << 20;
inline constexpr uint64_t kMaxLogFloorBytes = 128 << 20;
inline uint64_t LogFloorBytes(uint64_t reserve_bytes) {
  return std::clamp(reserve_bytes / 2, kMinLogFloorBytes, kMaxLogFloorBytes);
}
// A script that has removed something may go on to add data, until the free space is below this.
inline uint64_t NearFloorBytes(uint64_t reserve_bytes) {
  return LogFloorBytes(reserve_bytes) / 2 * 3;
}
// A report is believed for this long.
inline constexpr int64_t kDiskReportNs = 5'000'000'000;

// Free for this process on the disk of `directory`; the highest number where it cannot be asked.
uint64_t FreeDiskBytes(const std::string& directory);

class DiskReports {
 public:
  void OnReport(raft::NodeId from, bool nearly_full, int64_t now_ns);
  // No majority of the voters can have room. Who is silent may have some.
  bool MajorityNearlyFull(const raft::Membership& membership, raft::NodeId self,
                          bool own_nearly_full, int64_t now_ns) const;
  bool IsNearlyFull(raft::NodeId peer, int64_t now_ns) const;

 private:
  struct Report {
    bool nearly_full;
    int64_t at_ns;
  };

  std::map<raft::NodeId, Report> reports_;
};

}  // namespace metastore::replica
