// The only part of a migration that changes the source. However it ends, also by SIGKILL, either
// the source takes writes as before, or it is fenced and the target has all of its writes.
// That is decided within `max_pause`, whose last part is reserved for lifting the fences.
#pragma once

#include <chrono>
#include <functional>

#include "features/migration/cli/cutover/deployment.h"
#include "features/migration/cli/cutover/fence.h"
#include "features/migration/cli/transfer/shard_layout.h"

namespace metastore::migration {

struct Switchover {
  // Fences all servers that answered, waits for the target, verifies it and ends its import. No
  // shard is cut over until all have the last writes. kBusy: the source failed over, and another
  // attempt can succeed.
  Status Run() const;

  Explorer* explorer;
  const Deployment& source;
  const ShardLayout& target;
  FenceTag tag;
  std::chrono::milliseconds max_pause;
  std::function<Status()> verify;
};

// The last part of --max-pause, which is kept for undoing a switch that has not ended.
std::chrono::milliseconds ReserveOf(std::chrono::milliseconds max_pause);

// Tries all servers that answered at once, and returns the first failure. For a metaStore cluster,
// any node will do. It rewrites the configuration file of each server that had a fence, and with
// `always_saves` of the others too.
Status LiftFences(const Deployment& source, bool always_saves = false);

}  // namespace metastore::migration
