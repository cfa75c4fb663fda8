// Handover: keeps a change of leader from doubling writes. On +switch-master, Sentinel clients
// close their connections to the old leader and send every unanswered command again. The old leader
// therefore answers what is in flight before it transfers, and takes no further write until those
// clients have had time to leave. Raft role.
#pragma once

#include <cstdint>

#include "replica/intake/intake.h"
#include "replica/raft_driver.h"

namespace metastore::replica {

class Handover {
 public:
  Handover(Intake* intake, int64_t request_timeout_ns)
      : intake_(intake), request_timeout_ns_(request_timeout_ns) {}

  // Call it in every turn until it returns true, and then start the transfer.
  bool Drain(int64_t now_ns, int64_t round_ns);
  void OnRoleChange(bool leads, int64_t now_ns, int64_t round_ns);
  // This node has applied the entry that names the current leader to Sentinel clients. Other
  // clients leave at any time, and a held write would only be more likely to be in flight then.
  void OnAnnounced(bool leads, bool clients_leave, int64_t now_ns, int64_t round_ns);
  void OnTurn(const RaftDriver& driver, int64_t now_ns);

 private:
  void Enter(HandoverPhase phase, int64_t now_ns);

  Intake* const intake_;
  const int64_t request_timeout_ns_;
  bool is_master_ = false;  // as far as those clients know
  int64_t drain_until_ns_ = 0;
  int64_t busy_ns_ = 0;  // when a loop last had a write to answer
  int64_t hold_until_ns_ = 0;
};

}  // namespace metastore::replica
