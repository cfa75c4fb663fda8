// What must hold in a node at every moment. The checks run in every build and cost a few
// comparisons a call. They end the process: a node that broke one has lost its data already.
#pragma once

#include "raft/node.h"
#include "raft/types.h"

namespace metastore::raft {

struct LocalState {
  Term term = 0;
  NodeId voted_for = kNoNode;
  Role role = Role::kFollower;
  Index start = 0;
  Index last = 0;
  Index persisted = 0;
  Index commit = 0;
  Index handed_out = 0;
  Index applied = 0;
};

// `before` and `now` are one call apart.
void CheckLocalStep(const LocalState& before, const LocalState& now);

}  // namespace metastore::raft
