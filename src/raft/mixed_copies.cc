#include "raft/mixed_copies.h"

#include "base/last_words.h"

namespace metastore::raft {
namespace {

constexpr const char* kNewCluster =
    "stop all nodes, choose one directory, create a cluster from it (metaStore new-cluster) and "
    "join the other nodes with empty directories";

}  // namespace

void StopForMixedCopies(const std::string& found) {
  EndProcess(kExitMixedCopies, found +
                                   ": data directories of members were restored from backups taken "
                                   "at different times, or a disk lost what it had synced; " +
                                   kNewCluster);
}

void StopForOldCopy(const std::string& found) {
  EndProcess(kExitMixedCopies,
             found +
                 ": its data directory was restored from an older copy, or its disk lost what it "
                 "had synced; if the other nodes are available, remove this one and add it again "
                 "with an empty directory, else " +
                 kNewCluster);
}

}  // namespace metastore::raft
