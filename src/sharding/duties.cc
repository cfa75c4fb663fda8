// The list of duties. A new one adds a row.
#include "sharding/duties.h"

#include "sharding/gossip.h"
#include "sharding/moves/mover.h"
#include "sharding/shared/copier.h"
#include "sharding/shared/relayer.h"

namespace metastore::sharding {

std::span<const Duty> Duties() {
  static constexpr Duty kDuties[] = {
      {"map-announce", AnnounceChanges},
      {"map-compare", CompareMaps},
      {"mover", RunMover},
      {"move-watch", WatchMoves},
      {"shared-copier", RunCopier},
      {"publish-relay", RunRelayer},
  };
  return kDuties;
}

}  // namespace metastore::sharding
