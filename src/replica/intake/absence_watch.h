// AbsenceWatch: finds the members that are away while the others serve, and keeps what has waited
// for them out of the log. A member cannot tell its own absence from a loss of the quorum, so the
// leader decides (README.md in this folder). Raft role.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "replica/fitness/link_probes.h"
#include "replica/intake/intake.h"
#include "replica/raft_driver.h"

namespace metastore::replica {

class AbsenceWatch {
 public:
  // The pointers outlive the object.
  AbsenceWatch(RaftDriver* driver, Transport* transport, Intake* intake, uint64_t incarnation,
               int64_t now_ns)
      : driver_(driver),
        transport_(transport),
        intake_(intake),
        incarnation_(incarnation),
        started_ns_(now_ns) {}

  // After each assessment of the links. A connection is stalled after `stall_ns` without a byte.
  void Assess(const Links& links, int64_t stall_ns, int64_t now_ns);
  void OnRoleChange(int64_t now_ns);
  // Before a batch is taken: it may come from a client that a hung disk has just released.
  void NoticeEndOfHang(int64_t now_ns);
  void OnHungRead(int64_t now_ns);
  // Opens or closes the Intake.
  void OnTurn(int64_t now_ns);
  // False: the frame is malformed.
  bool OnFrame(raft::NodeId from, std::string_view body, int64_t now_ns);
  void SendCounts(raft::NodeId to);

  uint64_t own_count() { return members_[driver_->node().id()].count; }
  // Whether a peer that forwards batches with this count knows of all its absences.
  bool Admits(raft::NodeId peer, uint64_t count);

 private:
  struct Member {
    uint64_t count = 0;
    uint64_t counted_incarnation = 0;
    uint64_t heard_incarnation = 0;
    int64_t reached_ns = 0;  // when its connections last worked, or those of no majority did
    int64_t counted_ns = 0;
    int64_t due_ns = 0;     // no further absence is counted before then
    int64_t missed_ns = 0;  // when it fell silent, if this node has committed without it since
    bool is_silent = false;
  };

  bool Hears(raft::NodeId id, int64_t within_ns, int64_t now_ns) const;
  bool IsSyncOverdue() const {
    return driver_->SyncingNs() > stall_ns_ + 2 * driver_->pace().round_ns();
  }
  void WatchPeer(raft::NodeId id, const LinkState& link, bool reaches_majority, int64_t now_ns);
  void WatchOwnDisk(const Links& links, int64_t now_ns);
  void WatchCatchUp(const Links& links, int64_t now_ns);
  void Count(raft::NodeId id, int64_t now_ns);
  bool has_served() const { return last_leader_ != raft::kNoNode; }
  void Broadcast();
  void Return();

  RaftDriver* const driver_;
  Transport* const transport_;
  Intake* const intake_;
  const uint64_t incarnation_;
  const int64_t started_ns_;
  std::map<raft::NodeId, Member> members_;
  raft::NodeId last_leader_ = raft::kNoNode;
  int64_t assessed_ns_ = 0;
  int64_t stall_ns_ = 0;
  raft::Index committed_ = 0;
  int64_t served_ns_ = 0;  // the last commit that this node made as the leader
  // Since when this node has run, and heard a majority, without a break.
  int64_t steady_since_ns_ = started_ns_;
  int64_t returning_ns_ = 0;   // when it had last just started or returned, or still lagged
  bool has_returned_ = false;  // since the last assessment
  bool was_paused_ = false;    // just before the last assessment
  bool is_cut_off_ = false;
  bool disk_hangs_ = false;  // while the others go on
  int64_t hang_began_ns_ = 0;
  int64_t hang_ended_ns_ = 0;
};

}  // namespace metastore::replica
