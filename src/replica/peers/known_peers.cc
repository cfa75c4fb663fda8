#include "replica/peers/known_peers.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <initializer_list>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/parse.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

const char kAdded[] = "added";

std::string DiskRecord(raft::NodeId peer) { return "peer-disk/" + std::to_string(peer); }

std::string ToText(raft::Position position) {
  return std::to_string(position.term) + " " + std::to_string(position.index);
}

std::string MeetingRecord(const raft::Peer& member) {
  return "peer-url/" + std::to_string(member.id);
}
std::string MeetingText(const raft::Peer& member) {
  return member.url + " of " + ToText(member.added);
}

}  // namespace

std::optional<raft::Index> KnownPeers::NotAMember(raft::NodeId peer,
                                                  raft::Index peers_membership_index,
                                                  const raft::Membership& in_force) const {
  if (peers_membership_index > applied_.index) return std::nullopt;
  // Only who is a member itself can tell.
  if (!raft::IsMember(applied_.membership, options_.self)) return std::nullopt;
  if (raft::IsMember(applied_.membership, peer) || raft::IsMember(in_force, peer)) {
    return std::nullopt;
  }
  return applied_.index;
}

void KnownPeers::OnApplied(AppliedMembership applied) {
  const raft::Membership before = std::move(applied_.membership);
  applied_ = std::move(applied);
  for (raft::NodeId id : raft::Members(before)) {
    const raft::Peer* then = raft::FindPeer(before, id);
    const raft::Peer* now = raft::FindPeer(applied_.membership, id);
    // One of the same id may have been added since: it is another member.
    if (then == nullptr || (now != nullptr && now->added == then->added)) continue;
    if (id != options_.self) log::info("node {} is no longer a member", id);
  }
}

bool KnownPeers::OnGreeting(raft::NodeId peer, const Greeting& greeting) {
  machine_versions_[peer] = greeting.machine_version;
  history_ids_[peer] = greeting.history_id;
  if (options_.hold != nullptr) options_.hold->Merge(greeting.holds);
  // A leader that this node has not heard of must have its answers.
  std::string host;
  uint16_t port;
  if (addresses_.contains(peer) || !SplitUrl(greeting.url, &host, &port)) return false;
  strangers_[peer] = greeting;
  return true;
}

bool KnownPeers::AppliedIsOfFormerCluster() const {
  const std::optional<std::string> record =
      options_.get_record ? options_.get_record(kSeparatedRecord) : std::nullopt;
  uint64_t index = 0;
  return record && ParseUint64(*record, &index) && applied_.index < index;
}

const std::map<raft::NodeId, PeerAddress>& KnownPeers::UpdateAddresses(
    const raft::Membership& in_force) {
  addresses_.clear();
  // Before this node has learned that it is a member it does not know whom to answer.
  if (!raft::IsMember(in_force, options_.self)) {
    for (const auto& [id, url] : options_.seeds) addresses_[id] = {url};
  }
  std::erase_if(strangers_, [this](const auto& stranger) {
    return stranger.second.membership_index <= applied_.index;
  });
  for (const auto& [id, greeting] : strangers_) addresses_[id] = {greeting.url};
  // Whom a change removes is still spoken to until the change is committed: it may be the leader.
  // The members of a former cluster may still be serving, and a call would raise their alarm.
  if (!AppliedIsOfFormerCluster()) {
    for (const raft::Peer& peer : applied_.membership.peers) {
      addresses_[peer.id] = {peer.url, peer.added};
    }
  }
  for (const raft::Peer& peer : in_force.peers) addresses_[peer.id] = {peer.url, peer.added};
  addresses_.erase(options_.self);
  return addresses_;
}

Greeting KnownPeers::GreetingTo(raft::NodeId peer, const raft::Membership& in_force) const {
  Greeting greeting;
  greeting.machine_version = engine::kMachineVersion;
  if (options_.hold != nullptr) greeting.holds = options_.hold->Encode();
  const raft::Peer* member = raft::FindPeer(in_force, peer);
  if (member != nullptr) greeting.added = member->added;
  greeting.has_met = member != nullptr && HasMet(*member);
  const raft::Peer* self = raft::FindPeer(applied_.membership, options_.self);
  if (self != nullptr) {
    greeting.membership_index = applied_.index;
    greeting.url = self->url;
    greeting.own_added = self->added;
  }
  return greeting;
}

bool KnownPeers::KnowsDisk(raft::NodeId peer, uint64_t disk_incarnation,
                           const raft::Membership& in_force) {
  const raft::Peer* member = raft::FindPeer(in_force, peer);
  if (member == nullptr) member = raft::FindPeer(applied_.membership, peer);
  // A node that has just joined knows nobody yet, and has been promised nothing.
  if (member == nullptr) return true;
  const std::string name = DiskRecord(peer);
  auto known = disks_.find(peer);
  if (known == disks_.end()) {
    std::optional<std::string> record = options_.get_record(name);
    if (record) known = disks_.emplace(peer, *record).first;
  }
  // With the entry that added the member: one that was removed and added again under this id
  // comes with a disk of its own, and this node may have missed both.
  const std::string added = " of " + ToText(member->added);
  const std::string seen = std::to_string(disk_incarnation) + added;
  if (known != disks_.end() && known->second.ends_with(added)) return known->second == seen;
  // On disk before anything that this peer acknowledges.
  disks_[peer] = seen;
  options_.put_record(name, seen);
  return true;
}

bool KnownPeers::Recognizes(raft::NodeId peer, uint64_t disk_incarnation,
                            const raft::Membership& in_force) const {
  const raft::Peer* member = raft::FindPeer(in_force, peer);
  if (member == nullptr) member = raft::FindPeer(applied_.membership, peer);
  if (member == nullptr) return false;
  const std::string seen = std::to_string(disk_incarnation) + " of " + ToText(member->added);
  const auto known = disks_.find(peer);
  return (known == disks_.end() ? options_.get_record(DiskRecord(peer)) : known->second) == seen;
}

bool KnownPeers::HasSeenDisk(raft::NodeId peer) const {
  return disks_.contains(peer) || options_.get_record(DiskRecord(peer));
}

bool KnownPeers::HasMet(const raft::Peer& member) const {
  return options_.get_record && options_.get_record(MeetingRecord(member)) == MeetingText(member);
}

void KnownPeers::OnReached(const raft::Peer& member) {
  if (!HasMet(member)) options_.put_record(MeetingRecord(member), MeetingText(member));
}

uint8_t KnownPeers::MachineVersion(const raft::Membership& in_force, uint8_t unheard) const {
  uint8_t common = IsVersionHeld() ? unheard : engine::kMachineVersion;
  for (raft::NodeId id : raft::Members(in_force)) {
    if (id == options_.self) continue;
    const auto said = machine_versions_.find(id);
    common = std::min(common, said == machine_versions_.end() ? unheard : said->second);
  }
  return common;
}

void KnownPeers::ReadAddition(DriverOptions* options) {
  std::optional<std::string> record = options_.get_record(kAdded);
  if (record) {
    raft::Position added;
    CHECK_EQ(std::sscanf(record->c_str(), "%" SCNu64 " %" SCNu64, &added.term, &added.index), 2);
    options->added = added;
    options->has_entered = record->ends_with(" and entered");
  } else if (options_.get_record(kJoinedRecord)) {
    options->added.reset();
    options->has_entered = false;
  }
  recorded_added_ = options->added;
  recorded_entered_ = options->has_entered;
}

void KnownPeers::RecordAddition(const std::optional<raft::Position>& added, bool has_entered) {
  if (added == recorded_added_ && has_entered == recorded_entered_) return;
  recorded_added_ = added;
  recorded_entered_ = has_entered;
  options_.put_record(kAdded, ToText(*added) + (has_entered ? " and entered" : ""));
}

}  // namespace metastore::replica
