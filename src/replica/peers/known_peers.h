// KnownPeers: whom this node takes for a member, where each one is reached, and on which disk it
// keeps what it has promised. The log says so, but a node that was away is behind: it answers a
// leader that it has not heard of, and who was removed learns it from the others.
//
// Raft role. `in_force` is raft::Node's membership, which need not be committed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "machine/state_machine.h"
#include "replica/peers/transport.h"
#include "replica/peers/version_hold.h"
#include "replica/raft_driver.h"

namespace metastore::replica {

// In the log store of a node that entered a cluster which others had founded.
inline constexpr char kJoinedRecord[] = "joined";
// In the log store of a node made by new-cluster or restore: the index of the entry that made it
// the only member. Earlier memberships are those of another cluster.
inline constexpr char kSeparatedRecord[] = "separated";

struct KnownPeersOptions {
  raft::NodeId self = raft::kNoNode;
  // Where to look for the cluster before this node knows its members.
  std::map<raft::NodeId, std::string> seeds;
  // The records of the log store. One that is put is on disk before any later write of the log.
  std::function<std::optional<std::string>(const std::string& name)> get_record;
  std::function<void(std::string name, std::string value)> put_record;
  VersionHold* hold = nullptr;  // null: the version is never held
};

class KnownPeers {
 public:
  explicit KnownPeers(KnownPeersOptions options) : options_(std::move(options)) {}

  // What the state machine says of the membership: committed, so it is final.
  void OnApplied(AppliedMembership applied);
  // True: it is a stranger, to be spoken to from now on.
  bool OnGreeting(raft::NodeId peer, const Greeting& greeting);
  // Whom to speak to. Call again when one of the above or `in_force` has changed.
  const std::map<raft::NodeId, PeerAddress>& UpdateAddresses(const raft::Membership& in_force);

  // What the transport asks: see TransportHandler.
  Greeting GreetingTo(raft::NodeId peer, const raft::Membership& in_force) const;
  std::optional<raft::Index> NotAMember(raft::NodeId peer, raft::Index peers_membership_index,
                                        const raft::Membership& in_force) const;
  bool KnowsDisk(raft::NodeId peer, uint64_t disk_incarnation, const raft::Membership& in_force);
  // Whether the peer is a member on the disk with which it was first seen.
  bool Recognizes(raft::NodeId peer, uint64_t disk_incarnation,
                  const raft::Membership& in_force) const;
  bool HasSeenDisk(raft::NodeId peer) const;
  // Whether this node has ever reached the member at its present URL. Only then is another disk at
  // that URL a sign of a lost one, and not of a mistyped address.
  bool HasMet(const raft::Peer& member) const;
  void OnReached(const raft::Peer& member);
  // As in its last Greeting.
  uint64_t HistoryId(raft::NodeId peer) const {
    const auto said = history_ids_.find(peer);
    return said == history_ids_.end() ? 0 : said->second;
  }
  // The newest version of the state machine that all members know, for all that they have said.
  // While the version is held, it is at most `unheard`.
  uint8_t MachineVersion(const raft::Membership& in_force,
                         uint8_t unheard = engine::kOldestPeerVersion) const;
  bool IsVersionHeld() const { return options_.hold != nullptr && options_.hold->is_held(); }

  // DriverOptions::added and has_entered outlive a run: fills in what was recorded last.
  void ReadAddition(DriverOptions* options);
  // Records them unless they are.
  void RecordAddition(const std::optional<raft::Position>& added, bool has_entered);

 private:
  bool AppliedIsOfFormerCluster() const;

  const KnownPeersOptions options_;
  AppliedMembership applied_;
  std::map<raft::NodeId, PeerAddress> addresses_;
  // Spoken to only because they know more of the membership than this node does.
  std::map<raft::NodeId, Greeting> strangers_;
  std::map<raft::NodeId, uint8_t> machine_versions_;  // of whom this run has heard
  std::map<raft::NodeId, std::string> disks_;         // disk and addition, as in the records
  std::map<raft::NodeId, uint64_t> history_ids_;
  std::optional<raft::Position> recorded_added_;
  bool recorded_entered_ = true;
};

}  // namespace metastore::replica
