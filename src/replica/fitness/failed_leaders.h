// FailedLeaders: the peers that have lately failed while they led. Their replica-priority does not
// count for a while. The others keep this record, because a member that crashes forgets, and one
// that was paused or cut off cannot tell whose fault that was. Raft role.
#pragma once

#include <cstdint>
#include <map>

#include "base/log.h"
#include "replica/fitness/link_probes.h"
#include "replica/fitness/probation.h"

namespace metastore::replica {

class FailedLeaders {
 public:
  // A single failure costs next to nothing.
  static constexpr int64_t kLeastProbationNs = 3'000'000'000;

  // Called at intervals. A leader has failed if it was unwell, or had been silent for `silence_ns`,
  // when this node last followed it. One that transfers leadership by plan is neither.
  void Watch(raft::NodeId leader, const Links& links, int64_t silence_ns, int64_t now_ns) {
    std::erase_if(probations_, [&](const auto& peer) { return !links.contains(peer.first); });
    if (leader == raft::kNoNode) return;
    if (failing_ != leader && links.contains(failing_)) {
      Probation& probation = probations_[failing_];
      probation.Begin(kLeastProbationNs, now_ns);
      if (probation.length_ns() > kLeastProbationNs) {
        log::warn("node {} has failed again as the leader; ignoring its replica-priority for {} s",
                  failing_, probation.length_ns() / 1'000'000'000);
      }
    }
    const auto link = links.find(leader);
    failing_ = link != links.end() && IsFailing(link->second, silence_ns) ? leader : raft::kNoNode;
  }

  bool IsOnProbation(raft::NodeId peer, int64_t now_ns) const {
    return probations_.contains(peer) && probations_.at(peer).Lasts(now_ns);
  }

 private:
  static bool IsFailing(const LinkState& link, int64_t silence_ns) {
    if (link.silent_ns > silence_ns) return true;
    return link.fitness ? link.fitness->condition < Condition::kSick : !link.is_unprobed;
  }

  raft::NodeId failing_ = raft::kNoNode;
  std::map<raft::NodeId, Probation> probations_;
};

}  // namespace metastore::replica
