#include "replica/peers/history_watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.h"
#include "raft/membership.h"

namespace metastore::replica {

void HistoryWatch::OnContact(raft::NodeId peer, const PeerContact& contact,
                             const raft::Membership& membership, int64_t now_ns) {
  if (contact.other_history) {
    other_history_peer_ = peer;
    other_history_until_ns_ = now_ns + kOtherHistoryAlarmNs;
  }
  if (contact.has_met) {
    const bool is_alone = raft::IsOnlyVoter(membership, self_);
    claimed_by_ = peer;
    const bool may_be_leftover = raft::IsVoter(membership, peer) && !contact.has_leader;
    if (!contact.same_origin && !may_be_leftover) superseded_by_ = peer;
    if (is_alone && contact.has_leader) outvoted_until_ns_ = now_ns + kOtherHistoryAlarmNs;
  }
  if (!contact.answered) return;
  if (raft::IsMember(membership, peer)) contacts_[peer] = contact;
  if (contact.has_history && !contact.accepted) {
    refusing_since_ns_.try_emplace(peer, now_ns);
  } else {
    refusing_since_ns_.erase(peer);
  }
}

raft::NodeId HistoryWatch::SupersededBy(bool has_voted, int64_t now_ns) const {
  if (has_voted) return superseded_by_;
  for (const auto& [peer, since_ns] : refusing_since_ns_) {
    if (now_ns - since_ns >= kRefusalPatienceNs) return peer;
  }
  return claimed_by_;
}

bool HistoryWatch::MayFound(const raft::Membership& founders, int64_t now_ns) const {
  if (claimed_by_ != raft::kNoNode || !refusing_since_ns_.empty()) return false;
  return std::all_of(founders.voters.begin(), founders.voters.end(), [&](raft::NodeId id) {
    if (id == self_) return true;
    const auto contact = contacts_.find(id);
    if (contact == contacts_.end()) {
      return !require_all_founders_ && now_ns - started_ns_ >= kFounderPatienceNs;
    }
    return !contact->second.has_history && (contact->second.accepted || !require_all_founders_);
  });
}

void HistoryWatch::LogAwaitedFounders(const raft::Membership& founders, int64_t now_ns) {
  if (now_ns - started_ns_ < kFounderPatienceNs) return;
  std::string awaited;
  for (const raft::Peer& peer : founders.peers) {
    const auto contact = contacts_.find(peer.id);
    const bool has_answered = contact != contacts_.end();
    if (has_answered && contact->second.has_history) return;
    if (peer.id == self_ || (has_answered && contact->second.accepted)) continue;
    awaited += fmt::format(
        " Node {} ({}) {}.", peer.id, peer.url,
        has_answered ? "answers, but the connection is refused; the log says why"
                     : "is not reached; start it, or check its address and the errors above");
  }
  if (std::exchange(logged_wait_, awaited) == awaited || awaited.empty()) return;
  log::warn("the cluster is not founded yet, and needs {} of the nodes in --cluster.{}",
            require_all_founders_ ? "all" : "a majority", awaited);
}

std::vector<Alarm> HistoryWatch::Alarms(const raft::Membership& founders, bool log_is_empty,
                                        int64_t now_ns) {
  if (log_is_empty) LogAwaitedFounders(founders, now_ns);
  const bool was_alarmed = std::exchange(alarmed_, now_ns < other_history_until_ns_);
  if (!alarmed_) return {};
  // A side without a majority fails its probes anyway.
  const Alarm alarm = {
      "two_histories",
      fmt::format("two histories: node {} holds the data of another cluster. If RAFT ADD was given "
                  "a wrong address, correct it. Otherwise stop the nodes of the history to "
                  "discard, and add them with empty data directories; if the others have no "
                  "majority, first run `metaStore new-cluster` on one of them",
                  other_history_peer_),
      /*fails_probes=*/now_ns < outvoted_until_ns_};
  if (!was_alarmed) log::error("{}", alarm.message);
  return {alarm};
}

}  // namespace metastore::replica
