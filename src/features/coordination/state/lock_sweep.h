// The removal of expired holders and waiters. Those of slots that are not writable stay, and a
// stored floor (lock_position.h) keeps later sweeps from examining them again.
#pragma once

#include <cstdint>

#include "engine/core/txn.h"
#include "engine/core/view.h"

namespace metastore::coordination {

// The expired claims that SweepLocks has yet to examine.
uint64_t CountExpiredClaims(const engine::View& view);
// Removes a bounded number of expired claims, which wakes the next waiters.
void SweepLocks(engine::Txn& txn);
// For the end of a move: claims of its slots may lie below the floor.
void RewindLockSweep(engine::Txn& txn);

}  // namespace metastore::coordination
