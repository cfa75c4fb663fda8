// Whether a planned stop of this node would add a second outage to one that is going on.
#pragma once

#include <cstddef>
#include <string>

#include "replica/replica.h"

namespace metastore::replica {

// Names the other voters and new members that are down, sick or catching up; empty if the node may
// stop. A learner always may, and so may a node that reaches no majority, because it has no quorum
// to preserve.
inline std::string ReasonToWait(const ReplicaInfo& info) {
  size_t voters = 1;
  size_t linked = 1;
  std::string reason = info.joint ? "the membership is changing" : "";
  for (const PeerInfo& peer : info.peers) {
    const char* state = nullptr;
    if (peer.learner) {
      if (peer.promote) state = "is joining";
    } else {
      ++voters;
      const TopologyNode* listed = FindNode(info.cluster->topology, peer.id);
      if (peer.behind || (listed != nullptr && listed->down)) state = "is down or catching up";
      if (peer.sick) state = "is sick or has a stalled connection";
      if (peer.state_health != StateHealth::kSound) state = "is damaged";
      if (peer.linked_since_ms == 0) state = "is not connected";
      if (peer.linked_since_ms != 0) ++linked;
    }
    if (state == nullptr) continue;
    if (!reason.empty()) reason += ", ";
    reason += "node " + std::to_string(peer.id) + " (" + peer.address + ") " + state;
  }
  return info.learner || 2 * linked <= voters ? "" : reason;
}

inline bool MayStop(const ReplicaInfo& info) { return ReasonToWait(info).empty(); }

}  // namespace metastore::replica
