// Runs a Follower as the search thread does, on a clock of its own.
#pragma once

#include "features/search/derived/follower.h"
#include "tests/features/search/node.h"

namespace metastore::search {

// Until nothing is left to do. The clock moves only while the follower waits for it.
inline void FollowToTheEnd(Node* node, Follower* follower, int64_t* now_ms) {
  const std::unique_ptr<engine::View> view = node->NewView();
  while (follower->Advance(*view, *now_ms) || (follower->totals().waits && (*now_ms += 100)))
    continue;
}

}  // namespace metastore::search
