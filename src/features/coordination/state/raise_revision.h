// RAISEREV: ends the validity of the revisions and fencing tokens that clients hold.
//
// After a restore or an import, the stored revisions and tokens can equal numbers that another
// history has given out for other values and owners. Raising the counter alone would keep them.
#pragma once

#include <cstdint>

#include "engine/core/txn.h"

namespace metastore::coordination {

// Raises the counter to at least `minimum` and returns that value. From state machine 10 on, and
// unless `minimum` is 0, it then gives all keys the next revision, removes all holders and waiters
// of locks, and leaves a gap in the change stream. The work does not grow with keys or locks.
uint64_t RaiseRevision(engine::Txn& txn, uint64_t minimum);

// The parts of RaiseRevision.
void RaiseCounter(engine::Txn& txn, uint64_t minimum);
void RemoveAllClaims(engine::Txn& txn);
void InvalidateRevisions(engine::Txn& txn);

// From engine::kNewHistories on, raises the counter above what another cluster can have issued by
// the time of the entry. Revisions and locks stay valid.
void RaiseCounterToClock(engine::Txn& txn);

}  // namespace metastore::coordination
