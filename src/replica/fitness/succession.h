// Succession: the one rule for who should lead. Members rank by their StateHealth, their Condition,
// the number of their working links, and replica-priority. A leader that another voter has
// outranked for long enough transfers leadership to it. Votes and commits do not depend on any of
// this.
//
// Slowness can come from leading itself, as under a CPU limit that all members share. Each transfer
// for slowness or for a link therefore multiplies the time that the next leader waits, and a leader
// that was slow counts as slow for a while afterwards. Raft role.
#pragma once

#include <cstdint>
#include <span>

#include "raft/node.h"
#include "replica/fitness/fitness.h"
#include "replica/fitness/probation.h"

namespace metastore::replica {

// Another voter that is heard.
struct Candidate {
  raft::NodeId id = raft::kNoNode;
  Fitness fitness;
  // The rest is known only on the leader.
  raft::Index match_index = 0;
  bool is_ready = false;  // its link to the leader works, and it has applied nearly as much
};

class Succession {
 public:
  static constexpr int64_t kLeastPatienceNs = 3'000'000'000;
  static constexpr int64_t kMostPatienceNs = 3'600'000'000'000;
  static constexpr int64_t kPatienceFactor = 8;
  // Under a leader that nobody outranks, the patience halves in about a minute.
  static constexpr int64_t kPatienceDecayNs = 90'000'000'000;
  static constexpr int64_t kLeastProbationNs = 60'000'000'000;

  struct Timing {
    int64_t now_ns = 0;
    int64_t step_ns = 0;    // since the last call
    int64_t urgent_ns = 0;  // replaces the patience if the leader is unable or its disk is full
    int64_t slack_ns = 0;   // is added to both
  };
  enum class Action : uint8_t { kStay, kTransfer, kResign };
  struct Decision {
    const Candidate* successor = nullptr;  // the best one, also if the leader stays
    Action action = Action::kStay;
  };

  // Called at intervals while this node leads.
  Decision Lead(const Fitness& own, std::span<const Candidate> candidates, const Timing& timing);
  // Called at intervals otherwise. `leader` is null while there is no report of a leader.
  void Follow(const Fitness* leader);
  // What the next leader inherits.
  int64_t next_patience_ns() const { return next_patience_ns_; }

  // Whether this node has lately given up leadership for being slow. As a follower it may look fit.
  bool IsOnProbation(int64_t now_ns) const { return probation_.Lasts(now_ns); }

  // Whether this node should let a candidate campaign first.
  static raft::Deferral DeferralOf(const Fitness& own, std::span<const Candidate> candidates);

 private:
  Probation probation_;
  int64_t outranked_ns_ = 0;  // grows while the leader is outranked, and shrinks otherwise
  int64_t patience_ns_ = kLeastPatienceNs;
  int64_t next_patience_ns_ = kLeastPatienceNs;
};

}  // namespace metastore::replica
