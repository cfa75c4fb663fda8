// The list of duties. A new one adds a row.
#include "sharding/duties.h"

#include "sharding/gossip.h"
#include "sharding/moves/mover.h"

namespace metastore::sharding {

std::span<const Duty> Duties() {
  static constexpr Duty kDuties[] = {
      {"map-announce", AnnounceChanges},
      {"map-compare", CompareMaps},
      {"mover", RunMover},
      {"move-watch", WatchMoves},
  };
  return kDuties;
}

}  // namespace metastore::sharding
