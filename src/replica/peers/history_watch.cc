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
  if (contact.answered && raft::IsMember(membership, peer)) contacts_[peer] = contact;
}

bool HistoryWatch::MayFound(const raft::Membership& founders, int64_t now_ns) const {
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

std::optional<Alarm> HistoryWatch::CurrentAlarm(bool log_is_empty, int64_t now_ns) const {
  if (now_ns < other_history_until_ns_) {
    return Alarm{
        "two_histories",
        "two histories: node " + std::to_string(other_history_peer_) +
            " holds the data of another cluster. Stop the nodes of the history to discard; "
            "if the others have no majority, run `metaStore new-cluster` on one of them; "
            "then add the stopped nodes with --join and empty data directories"};
  }
  for (const auto& [peer, contact] : contacts_) {
    if (!log_is_empty || !contact.has_history || contact.accepted) continue;
    return Alarm{"founding_blocked",
                 "not founding a cluster: node " + std::to_string(peer) +
                     " has data and refuses this node, whose log is empty. To replace the lost "
                     "member, stop this node, move its data directory away, and start it with "
                     "replace-empty-member yes (first run "
                     "`metaStore new-cluster` on a survivor if the others have no majority)"};
  }
  return std::nullopt;
}

std::vector<Alarm> HistoryWatch::Alarms(const raft::Membership& founders, bool log_is_empty,
                                        int64_t now_ns) {
  const std::optional<Alarm> alarm = CurrentAlarm(log_is_empty, now_ns);
  const bool was_alarmed = std::exchange(alarmed_, alarm.has_value());
  if (!alarm && log_is_empty) LogAwaitedFounders(founders, now_ns);
  if (!alarm) return {};
  if (!was_alarmed) log::error("{}", alarm->message);
  return {*alarm};
}

}  // namespace metastore::replica
