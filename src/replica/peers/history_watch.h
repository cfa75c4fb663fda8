// HistoryWatch: notices when this node meets another history than its own, and decides which side
// is wrong. Raft role.
//
// A founder cannot tell a first start from a lost disk. It is *superseded* when its peers show that
// the cluster existed before: one with data refuses it before it has voted, or one has met another
// disk at this address. That proves nothing if the founder's group has a voter of that peer's ID
// and the peer has no leader: it may be an old disk of a cluster that was discarded on purpose.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "raft/types.h"
#include "replica/peers/transport.h"
#include "replica/replica.h"

namespace metastore::replica {

// A founder that has not answered by then counts as down. One with data takes longer to start.
inline constexpr int64_t kFounderPatienceNs = 3'000'000'000;
// A refusal during the founding may pass, because the founders are still exchanging secrets.
inline constexpr int64_t kRefusalPatienceNs = 500'000'000;
// Refused peers of 0.8.0 dial again only every 5 s, and the alarm lasts while they run.
inline constexpr int64_t kOtherHistoryAlarmNs = 12'000'000'000;

class HistoryWatch {
 public:
  HistoryWatch(raft::NodeId self, bool require_all_founders, int64_t now_ns)
      : self_(self), require_all_founders_(require_all_founders), started_ns_(now_ns) {}

  void OnContact(raft::NodeId peer, const PeerContact& contact, const raft::Membership& membership,
                 int64_t now_ns);

  bool MayFound(const raft::Membership& founders, int64_t now_ns) const;
  // The peer by which a founder is superseded, or kNoNode.
  raft::NodeId SupersededBy(bool has_voted, int64_t now_ns) const;
  // Logs an alarm when it is new.
  std::vector<Alarm> Alarms(const raft::Membership& founders, bool log_is_empty, int64_t now_ns);

 private:
  void LogAwaitedFounders(const raft::Membership& founders, int64_t now_ns);

  const raft::NodeId self_;
  const bool require_all_founders_;
  const int64_t started_ns_;
  // The last answer of each member. It stays when the member goes down.
  std::map<raft::NodeId, PeerContact> contacts_;
  std::map<raft::NodeId, int64_t> refusing_since_ns_;  // peers with a history
  raft::NodeId claimed_by_ = raft::kNoNode;            // a peer that has met another disk here
  raft::NodeId superseded_by_ = raft::kNoNode;  // the same, if that outweighs this node's history
  int64_t outvoted_until_ns_ = 0;
  raft::NodeId other_history_peer_ = raft::kNoNode;
  int64_t other_history_until_ns_ = 0;
  bool alarmed_ = false;
  std::string logged_wait_;
};

}  // namespace metastore::replica
