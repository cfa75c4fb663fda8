// `metaStore new-cluster`: makes a cluster of one node out of what a stopped node or a backup
// holds. The way back when a majority of the nodes is lost for good, and from a backup.
#pragma once

#include <string>

#include "base/status.h"

namespace metastore::replica {

struct NewClusterOptions {
  std::string data_dir;
  std::string peer_url;  // of the node from now on; empty: as its old cluster knew it
};

// The directory then belongs to a cluster whose name no other one has, and whose log ends with the
// entry that makes this node the only member. What was in the log and not known to be committed
// stays in it: it may have been acknowledged. What only the lost nodes had is gone. Errors are
// sentences for an operator; a call that failed half-way leaves a node that does not start, and can
// be repeated. Returns what to tell.
Result<std::string> MakeNewCluster(const NewClusterOptions& options);

}  // namespace metastore::replica
