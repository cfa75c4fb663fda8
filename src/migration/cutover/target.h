// The metaStore side of a migration: what its live import is doing, and the commands that steer it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "migration/cutover/deployment.h"
#include "migration/cutover/fence.h"
#include "migration/cutover/remote.h"

namespace metastore::cutover {

struct Link {
  std::string source;  // HOST:PORT
  std::string state;
  std::string error;
  uint64_t offset = 0;
  uint64_t snapshots = 0;
  uint64_t snapshot_keys = 0;
};

struct TargetState {
  // Whether the import reads exactly the current masters.
  bool Follows(const Deployment& source) const;
  // Whether it reads this deployment at all, perhaps a former master.
  bool Imports(const Deployment& source) const;
  // Whether it has applied everything that the masters had written when they were explored.
  bool HasReached(const Deployment& source) const;

  FenceTag tag = 0;
  std::string replication_id;
  std::vector<Link> links;  // empty without an import
};

// The state is at least as new as the call.
Result<TargetState> ReadTarget(Remote* target);

// Starts the import, or points it at the current masters. Without `sends_password`, the nodes use
// their masterauth.
Status StartImport(Remote* target, const Deployment& source, bool flush, bool sends_password);

}  // namespace metastore::cutover
