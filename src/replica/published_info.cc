#include "replica/published_info.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

// host:port of http://host:port.
std::string AddressOf(const std::string& url) {
  size_t begin = url.find("://");
  std::string address = begin == std::string::npos ? url : url.substr(begin + 3);
  while (!address.empty() && address.back() == '/') address.pop_back();
  return address;
}

}  // namespace

PublishedInfo::PublishedInfo(raft::NodeId id, std::string name, const Transport* transport)
    : transport_(transport) {
  info_.id = id;
  info_.name = std::move(name);
}

ReplicaInfo PublishedInfo::Get() const {
  MutexLock lock(mutex_);
  return info_;
}

void PublishedInfo::Await(const std::function<bool()>& done,
                          std::chrono::nanoseconds timeout) const {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  MutexLock lock(mutex_);
  while (!done() && published_.WaitUntil(mutex_, deadline)) {
  }
}

std::shared_ptr<const ClusterState> PublishedInfo::SetCluster(
    std::shared_ptr<const ClusterState> state) {
  MutexLock lock(mutex_);
  return std::exchange(info_.cluster, std::move(state));
}

void PublishedInfo::WarnOfChanges(const RaftDriver& driver) {
  const int64_t offset_ms = driver.stamper().logged().expiry_offset_ms;
  if (std::exchange(warned_offset_ms_, offset_ms) != offset_ms) {
    log::warn("the wall clock was stepped; the expiry clock runs {} ms ahead of it", offset_ms);
  }
}

void PublishedInfo::PublishSnapshots(const RaftDriver& driver, const SnapshotSender& sender,
                                     const SnapshotReceiver& receiver) {
  const std::optional<SnapshotProgress> incoming = receiver.Progress(
      driver.node().leader(), driver.StaleSnapshotIndex(), driver.awaits_install());
  snapshot_alarm_ = receiver.CurrentAlarm(driver.StaleSnapshotIndex());
  MutexLock lock(mutex_);
  info_.snapshots = sender.Progress();
  if (incoming) info_.snapshots.push_back(*incoming);
  info_.loading = driver.awaits_install();
}

void PublishedInfo::PublishFitness(const std::map<raft::NodeId, Placement>& placements,
                                   const std::map<raft::NodeId, StateHealth>& state_healths,
                                   const std::set<raft::NodeId>& sick_peers, int64_t unserved_ns) {
  sick_peers_ = sick_peers;
  state_healths_ = state_healths;
  MutexLock lock(mutex_);
  info_.placements = placements;
  info_.unserved_ns = unserved_ns;
}

void PublishedInfo::Publish(const RaftDriver& driver, const raft::NodeStatus& status,
                            std::vector<raft::Index> copies,
                            const std::vector<raft::NodeId>& behind, std::vector<Alarm> alarms,
                            bool holds_version, int64_t now_ns) {
  WarnOfChanges(driver);
  const raft::Membership& membership = driver.node().membership();
  const raft::Peer* own = raft::FindPeer(membership, status.id);
  MutexLock lock(mutex_);
  info_.role = status.role;
  info_.leader = status.leader;
  info_.term = status.term;
  info_.commit_index = status.commit_index;
  info_.machine_version = driver.MachineVersion();
  info_.has_hold = holds_version;
  info_.version_is_held = holds_version && info_.machine_version < engine::kMachineVersion;
  info_.alarms = std::move(alarms);
  if (snapshot_alarm_) info_.alarms.push_back(*snapshot_alarm_);
  info_.expiry_offset_ms = driver.stamper().logged().expiry_offset_ms;
  info_.command_memory_bytes = driver.stamper().CommandMemoryBytes(membership);
  info_.log_first = status.first_index;
  info_.log_last = status.last_index;
  info_.pending_batches = driver.pending().size();
  info_.pending_bytes = driver.pending().bytes();
  info_.snapshots_sent = snapshots_sent_;
  info_.snapshots_failed = snapshots_failed_;
  info_.transferring_leadership = driver.IsTransferring();
  info_.snapshots_installed = snapshots_installed_;
  info_.leader_changes = driver.leader_changes();
  info_.joint = raft::IsJoint(membership);
  info_.membership_index = driver.node().membership_index();
  info_.learner = raft::IsLearner(membership, status.id);
  info_.address = own == nullptr ? "" : AddressOf(own->url);
  info_.copies = std::move(copies);
  info_.peers = DescribePeers(driver, status, now_ns);
  for (PeerInfo& peer : info_.peers) peer.behind = std::ranges::count(behind, peer.id) > 0;
  published_.NotifyAll();
}

std::vector<PeerInfo> PublishedInfo::DescribePeers(const RaftDriver& driver,
                                                   const raft::NodeStatus& status,
                                                   int64_t now_ns) const {
  const raft::Membership& membership = driver.node().membership();
  std::vector<PeerInfo> peers;
  for (raft::NodeId id : raft::Members(membership)) {
    if (id == status.id) continue;
    PeerInfo& peer = peers.emplace_back();
    peer.id = id;
    if (const raft::Peer* member = raft::FindPeer(membership, id)) {
      peer.address = AddressOf(member->url);
      peer.promote = member->promote;
    }
    peer.learner = raft::IsLearner(membership, id);
    if (state_healths_.contains(id)) peer.state_health = state_healths_.at(id);
    peer.sick = sick_peers_.contains(id);
    const int64_t contact_ns = transport_->LastContactNs(id);
    peer.last_contact_ms = contact_ns == 0 ? -1 : (now_ns - contact_ns) / 1'000'000;
    auto link = linked_since_ms_.find(id);
    if (link != linked_since_ms_.end()) peer.linked_since_ms = link->second;
    for (const raft::PeerStatus& known : status.peers) {
      if (known.id != id) continue;
      peer.state = known.active ? std::string(known.state) : "down";
      peer.match_index = known.match_index;
      peer.lag_bytes = driver.LogBytesBehind(known.match_index);
      peer.next_index = known.next_index;
    }
  }
  return peers;
}

}  // namespace metastore::replica
