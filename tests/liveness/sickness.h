// The faults of the liveness simulator that never heal. A member with one keeps running, and most
// of them leave its heartbeats intact.
#pragma once

#include <set>
#include <string>

#include "tests/support/timed_node.h"

namespace metastore::replica::timed {

inline constexpr int64_t kMaxPeriodNs = 400 * kMs;  // of a throttled machine

struct Sickness {
  std::string description;
  // If the fault is in one link, the member at its other end. It should not lead either.
  raft::NodeId partner = raft::kNoNode;
  // Whether the member must end up with a failing probe, or without a leader.
  bool is_noticed = false;
};

// Draws one fault for the running node `id`. It may be confined to the link to one of `partners`.
Sickness Sicken(World& world, raft::NodeId id, const std::set<raft::NodeId>& partners);

}  // namespace metastore::replica::timed
