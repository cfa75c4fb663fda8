#include "features/coordination/state/lock_sweep.h"

#include <algorithm>
#include <optional>
#include <string>

#include "features/coordination/state/lock_moves.h"
#include "features/coordination/state/lock_position.h"
#include "features/coordination/state/lock_rows.h"
#include "types/core/slot_walks.h"

namespace metastore::coordination {
namespace {

// A constant of the state machine.
constexpr int kSweepClaims = 2000;

// The number of rows at the front of Deadlines that are known not to be writable.
uint64_t RowsBelowFloor(const engine::View& view) {
  if (!types::HasFixedData(view)) return 0;
  const std::optional<LockPosition> floor = LockPosition::Read(view, kSweepFloorKey);
  if (!floor || !floor->slots.ContainsAll(types::WritableSlots(view))) return 0;
  return Deadlines(view).Rank(floor->key);
}

// Whether Deadlines has a row with this rank, and its claim has expired.
bool IsExpiredAt(const engine::View& view, uint64_t rank) {
  const types::TreeCursor row = Deadlines(view).At(rank);
  return row.Valid() && static_cast<int64_t>(ReadBig64(row.key().data())) <= view.now_ms();
}

bool MaySweep(const engine::View& view, const RowKey& row) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  return states == nullptr || row.db != 0 || IsWritable(states->Of(row.slot()));
}

}  // namespace

uint64_t CountExpiredClaims(const engine::View& view) {
  std::string first_live;
  PutBig64(&first_live, static_cast<uint64_t>(view.now_ms()) + 1);
  const uint64_t expired = Deadlines(view).Rank(first_live);
  return expired - std::min(expired, RowsBelowFloor(view));
}

void SweepLocks(engine::Txn& txn) {
  uint64_t rank = RowsBelowFloor(txn);
  std::string passed;
  for (int i = 0; i < kSweepClaims && IsExpiredAt(txn, rank); ++i) {
    const std::string row(Deadlines(txn).At(rank).key());
    const std::string key = row.substr(sizeof(uint64_t));
    if (MaySweep(txn, RowKey::Of(key))) {
      SpoolSweptClaim(txn, key);
      EraseClaim(txn, key);
    } else {
      ++rank;
      passed = row;
    }
  }
  if (passed.empty()) return;
  LockPosition{types::WritableSlots(txn), passed + '\0'}.Write(txn, kSweepFloorKey);
}

void RewindLockSweep(engine::Txn& txn) { txn.Delete(engine::Family::kSystem, kSweepFloorKey); }

}  // namespace metastore::coordination
