// HistoryWatch: keeps a node with an empty log from founding a second cluster beside a peer that
// has a history, and raises an alarm when two histories meet all the same. Raft role.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "raft/types.h"
#include "replica/peers/transport.h"
#include "replica/replica.h"

namespace metastore::replica {

// A founder that has not answered by then counts as down. One with data takes longer to start.
inline constexpr int64_t kFounderPatienceNs = 3'000'000'000;
// Refused peers dial again every 5 s, so the alarm lasts while they run.
inline constexpr int64_t kOtherHistoryAlarmNs = 12'000'000'000;

class HistoryWatch {
 public:
  HistoryWatch(raft::NodeId self, bool require_all_founders, int64_t now_ns)
      : self_(self), require_all_founders_(require_all_founders), started_ns_(now_ns) {}

  void OnContact(raft::NodeId peer, const PeerContact& contact, const raft::Membership& membership,
                 int64_t now_ns);

  bool MayFound(const raft::Membership& founders, int64_t now_ns) const;
  // Logs an alarm when it is new.
  std::vector<Alarm> Alarms(const raft::Membership& founders, bool log_is_empty, int64_t now_ns);

 private:
  void LogAwaitedFounders(const raft::Membership& founders, int64_t now_ns);
  std::optional<Alarm> CurrentAlarm(bool log_is_empty, int64_t now_ns) const;

  const raft::NodeId self_;
  const bool require_all_founders_;
  const int64_t started_ns_;
  // The last answer of each member. It stays when the member goes down.
  std::map<raft::NodeId, PeerContact> contacts_;
  raft::NodeId other_history_peer_ = raft::kNoNode;
  int64_t other_history_until_ns_ = 0;
  bool alarmed_ = false;
  std::string logged_wait_;
};

}  // namespace metastore::replica
