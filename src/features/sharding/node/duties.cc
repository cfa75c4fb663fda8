// The list of duties. A new one adds a row.
#include "features/sharding/node/duties.h"

#include "features/sharding/node/gossip.h"
#include "features/sharding/node/moves/mover.h"
#include "features/sharding/node/shared/copier.h"
#include "features/sharding/node/shared/relayer.h"

namespace metastore::sharding {

std::span<const Duty> Duties() {
  static constexpr Duty kDuties[] = {
      {"map-announce", AnnounceChanges}, {"map-compare", CompareMaps}, {"mover", RunMover},
      {"move-watch", WatchMoves},        {"move-settle", SettleMoves}, {"shared-copier", RunCopier},
      {"publish-relay", RunRelayer},
  };
  return kDuties;
}

}  // namespace metastore::sharding
