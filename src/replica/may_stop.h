// Whether a planned stop of this node would add a second outage to one that is going on.
#pragma once

#include <cstddef>

#include "replica/replica.h"

namespace metastore::replica {

// False while another voter or a new member is down or catching up. A learner may always stop, and
// so may a node that reaches no majority, because it has no quorum to preserve.
inline bool MayStop(const ReplicaInfo& info) {
  if (info.learner) return true;
  size_t voters = 1;
  size_t linked = 1;
  bool is_whole = !info.joint;
  for (const PeerInfo& peer : info.peers) {
    if (peer.learner) {
      is_whole = is_whole && !peer.promote;
      continue;
    }
    ++voters;
    if (peer.linked_since_ms != 0) ++linked;
    // A leader of an earlier release reports only whom the topology lists as down.
    const TopologyNode* listed = FindNode(info.cluster->topology, peer.id);
    is_whole = is_whole && !peer.behind && (listed == nullptr || !listed->down);
  }
  return (is_whole && linked == voters) || 2 * linked <= voters;
}

}  // namespace metastore::replica
