// The nodes of one metaStore group. `read-only` is cluster-wide, so any of them can undo it when
// the node that the operator named is lost or hangs.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "features/migration/cli/cutover/info_text.h"

namespace metastore::migration {

struct Members {
  using Deadline = std::chrono::steady_clock::time_point;

  // Asks the node for the others, which get its credentials.
  static Result<Members> Of(const client::Endpoint& node);

  // Asks all nodes at once, and runs `action` on the first that has a quorum, perhaps on another
  // thread. An address at which another cluster answers is ignored.
  Status OnAny(const std::function<Status(Remote*)>& action,
               Deadline deadline = Deadline::max()) const;

  // A node that stalled may hold a `read-only yes`, which it runs when it resumes. This waits about
  // 30 s for the named node, and returns whether the cluster is then read-only.
  bool ClosesLate() const;

  std::vector<client::Endpoint> nodes;  // the named one first
  std::string stream_prefix;  // of all the cluster's replication IDs, and of no other cluster's
};

}  // namespace metastore::migration
