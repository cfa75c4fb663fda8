#include "replica/roles/disk_room.h"

#include <sys/statvfs.h>

#include "raft/quorum.h"

namespace metastore::replica {

uint64_t FreeDiskBytes(const std::string& directory) {
  struct statvfs fs;
  if (statvfs(directory.c_str(), &fs) != 0) return UINT64_MAX;
  return uint64_t{fs.f_bavail} * fs.f_frsize;
}

void DiskReports::OnReport(raft::NodeId from, bool nearly_full, int64_t now_ns) {
  reports_[from] = {nearly_full, now_ns};
}

bool DiskReports::IsNearlyFull(raft::NodeId peer, int64_t now_ns) const {
  auto it = reports_.find(peer);
  return it != reports_.end() && it->second.nearly_full &&
         now_ns - it->second.at_ns <= kDiskReportNs;
}

bool DiskReports::MajorityNearlyFull(const raft::Membership& membership, raft::NodeId self,
                                     bool own_nearly_full, int64_t now_ns) const {
  raft::VoteResult result = raft::QuorumVote(membership, [&](raft::NodeId voter) {
    const bool nearly_full = voter == self ? own_nearly_full : IsNearlyFull(voter, now_ns);
    return nearly_full ? raft::Ballot::kRefused : raft::Ballot::kGranted;
  });
  return result == raft::VoteResult::kLost;
}

}  // namespace metastore::replica
