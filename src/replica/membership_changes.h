// MembershipChanges: carries each request for other members, or for another leader, to the current
// leader, and answers it exactly once. Part of the RaftDriver.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "machine/membership_change.h"
#include "raft/node.h"
#include "replica/pace.h"

namespace metastore::replica {

class ChangeOutputs {
 public:
  virtual ~ChangeOutputs() = default;
  virtual void SendChange(raft::NodeId leader, uint64_t ticket, const MembershipChange& change) = 0;
  virtual void AnswerChange(raft::NodeId origin, uint64_t ticket, const ChangeResult& result) = 0;
};

class MembershipChanges {
 public:
  // The pointers outlive the object. A transfer waits until `drain` returns true.
  MembershipChanges(raft::Node* node, const Pace* pace, ChangeOutputs* peers, int64_t timeout_ns,
                    size_t limit, std::function<bool()> drain)
      : node_(*node),
        pace_(*pace),
        peers_(peers),
        timeout_ns_(timeout_ns),
        limit_(limit),
        drain_(std::move(drain)) {}

  void Add(raft::NodeId origin, uint64_t ticket, MembershipChange change, int64_t now_ns);
  void OnAnswer(uint64_t ticket, const ChangeResult& result);
  void Pump(int64_t now_ns);
  void Abandon();
  bool empty() const { return changes_.empty(); }

 private:
  struct Change {
    raft::NodeId origin;
    uint64_t ticket;
    MembershipChange change;
    int64_t deadline_ns;
    ChangeResult result;
    raft::Position proposed;        // index 0: not yet
    raft::Term handed_over_in = 0;  // when this node began the transfer, as the leader
    raft::Term asked_at = 0;        // the term whose leader has it; 0: none had
    bool again = false;             // an earlier leader may have done it
  };

  // True: the change has its result.
  bool PumpChange(Change& change, int64_t now_ns);
  bool PumpLeaderChange(Change& change);
  // Once a later term has a leader.
  Status OutcomeOfTransfer(raft::NodeId target) const;

  raft::Node& node_;
  const Pace& pace_;
  ChangeOutputs* const peers_;
  const int64_t timeout_ns_;
  const size_t limit_;
  const std::function<bool()> drain_;
  std::vector<Change> changes_;
};

}  // namespace metastore::replica
