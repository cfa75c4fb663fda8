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

resp::Refusal WithActualCause(const resp::Refusal& refusal, const Replica& replica) {
  if (refusal.cause != resp::Cause::kNoQuorum || !IsCatchingUp(replica.Info())) return refusal;
  return {resp::kCatchingUp.cause, resp::kCatchingUp.reason, refusal.effect};
}

ChangeResult WithActualCause(ChangeResult result, const Replica& replica) {
  for (resp::Refusal timeout : {kChangeTimedOut, kChangeHadNoLeader}) {
    // The result may be the leader's, which arrives as text.
    if (result.status.message() != timeout.Text() || !IsCatchingUp(replica.Info())) continue;
    timeout.reason = resp::kCatchingUp.reason;
    result.status = {Code::kUnavailable, timeout.Text()};
  }
  return result;
}

}  // namespace metastore::replica
