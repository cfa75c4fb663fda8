// PublishedInfo: the ReplicaInfo that any thread may have a copy of. The raft role publishes it
// every few milliseconds, and at once when the role of this node or the membership has changed.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "replica/peers/snapshot_transfer.h"
#include "replica/peers/transport.h"
#include "replica/raft_driver.h"
#include "replica/replica.h"

namespace metastore::replica {

class PublishedInfo {
 public:
  PublishedInfo(raft::NodeId id, std::string name, const Transport* transport);

  // --- any thread ------------------------------------------------------------------------------
  ReplicaInfo Get() const;
  // Returns when `done` holds, which is asked after each Publish, or after `timeout`.
  void Await(const std::function<bool()>& done, std::chrono::nanoseconds timeout) const;
  // Returns what it replaces.
  std::shared_ptr<const ClusterState> SetCluster(std::shared_ptr<const ClusterState> state);

  // --- raft role -------------------------------------------------------------------------------
  void Publish(const RaftDriver& driver, const raft::NodeStatus& status,
               std::vector<raft::Index> copies, const std::vector<raft::NodeId>& behind,
               std::vector<Alarm> alarms, bool holds_version, int64_t now_ns);
  void SetCopies(const std::vector<raft::Index>& copies) {
    const MutexLock lock(mutex_);
    info_.copies = copies;
  }
  void PublishSnapshots(const RaftDriver& driver, const SnapshotSender& sender,
                        const SnapshotReceiver& receiver);
  void PublishFitness(const std::map<raft::NodeId, Placement>& placements,
                      const std::map<raft::NodeId, StateHealth>& state_healths,
                      const std::set<raft::NodeId>& sick_peers, int64_t unserved_ns);
  // The next Publish shows it.
  void OnLinkUp(raft::NodeId peer, int64_t wall_ms) { linked_since_ms_[peer] = wall_ms; }
  void OnLinkDown(raft::NodeId peer) { linked_since_ms_.erase(peer); }
  void OnSnapshotSent(bool ok) { ++(ok ? snapshots_sent_ : snapshots_failed_); }
  void OnSnapshotInstalled() { ++snapshots_installed_; }

 private:
  void WarnOfChanges(const RaftDriver& driver);
  std::vector<PeerInfo> DescribePeers(const RaftDriver& driver, const raft::NodeStatus& status,
                                      int64_t now_ns) const;

  const Transport* const transport_;
  std::map<raft::NodeId, int64_t> linked_since_ms_;
  std::map<raft::NodeId, StateHealth> state_healths_;
  std::set<raft::NodeId> sick_peers_;
  uint64_t snapshots_sent_ = 0;
  uint64_t snapshots_failed_ = 0;
  uint64_t snapshots_installed_ = 0;
  int64_t warned_offset_ms_ = 0;
  std::optional<Alarm> snapshot_alarm_;

  mutable Mutex mutex_;
  mutable CondVar published_;
  ReplicaInfo info_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica
