// The list of duties. A new one adds a row.
#include "sharding/duties.h"

#include "sharding/moves/mover.h"

namespace metastore::sharding {

std::span<const Duty> Duties() {
  static constexpr Duty kDuties[] = {
      {"mover", RunMover},
      {"move-watch", WatchMoves},
  };
  return kDuties;
}

}  // namespace metastore::sharding
