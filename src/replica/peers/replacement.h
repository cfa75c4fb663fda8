// The leader's part in replacing a member that has lost its disk: one entry removes the member, and
// a later one adds it as a learner. The node polls, and each request takes at most one step. The
// leader queues and remembers nothing, so either side can crash at any point.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/status.h"
#include "raft/node.h"

namespace metastore::replica {

struct ReplacementRequest {
  raft::NodeId id = raft::kNoNode;  // none: the member at `url` is removed, and gets a new id
  std::string url = {};
  bool learner = false;  // it is not to be promoted
  // The membership that the node last saw. A delayed request must not remove the new member.
  raft::Index membership_index = 0;
  // The entry that was proposed to add this node. Any other addition may belong to an earlier disk.
  raft::Position added = {};
};

struct ReplacementStep {
  std::optional<raft::Membership> target;  // to propose now; none: the addition is committed
  raft::NodeId id = raft::kNoNode;
  raft::Position added = {};  // for the next request; zero if `target` removes the member
};

// `silence_ns` gives the time since a peer's last message. An error explains why the node must
// wait.
Result<ReplacementStep> PlanReplacement(const raft::Node& node, const ReplacementRequest& request,
                                        const std::function<int64_t(raft::NodeId)>& silence_ns,
                                        int64_t election_timeout_ns);

}  // namespace metastore::replica
