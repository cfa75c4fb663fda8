#include "replica/catch_up.h"

#include <algorithm>

namespace metastore::replica {
namespace {

bool IsLoading(const ReplicaInfo& info) {
  return info.loading || std::ranges::any_of(info.snapshots, &SnapshotProgress::is_incoming);
}

}  // namespace

uint64_t EntriesBehind(const ReplicaInfo& info) {
  raft::Index newest = info.commit_index;
  // A follower's commit index stops at the end of its own log, so the others' logs count too.
  if (info.leader != info.id) {
    for (const raft::Index synced : info.copies) {
      if (synced > info.log_last) newest = std::max(newest, synced);
    }
  }
  return newest - std::min(newest, info.applied_index);
}

bool IsCatchingUp(const ReplicaInfo& info) {
  return info.leader != raft::kNoNode && (IsLoading(info) || EntriesBehind(info) > 0);
}

bool IsFarBehind(const ReplicaInfo& info) {
  return IsCatchingUp(info) && (IsLoading(info) || EntriesBehind(info) >= kFarBehindEntries);
}

std::string WithActualCause(std::string_view error, const ReplicaInfo& info) {
  if (!error.starts_with("CLUSTERDOWN no quorum") || !IsCatchingUp(info)) return std::string(error);
  const std::string_view outcome = error.substr(std::min(error.find(';'), error.size()));
  return "CLUSTERDOWN this node is catching up with the cluster" + std::string(outcome);
}

ChangeResult WithActualCause(ChangeResult result, const Replica& replica) {
  const std::string error = result.status.message();
  const bool timed_out =
      error.starts_with("no quorum in time;") || error.starts_with("no leader in time;");
  if (timed_out && IsCatchingUp(replica.Info())) {
    result.status = {Code::kUnavailable,
                     "this node is catching up with the cluster" + error.substr(error.find(';'))};
  }
  return result;
}

}  // namespace metastore::replica
