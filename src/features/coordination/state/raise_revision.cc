#include "features/coordination/state/raise_revision.h"

#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "features/coordination/state/lock.h"
#include "machine/new_history.h"
#include "types/core/revision.h"
#include "types/tree/writable_tree.h"

namespace metastore::coordination {
namespace {

bool HasKeys(const engine::View& view) {
  for (const uint8_t prefix : view.databases().prefix) {
    if (view.Counts(prefix).keys > 0) return true;
  }
  return false;
}

}  // namespace

uint64_t RaiseRevision(engine::Txn& txn, uint64_t minimum) {
  RaiseCounter(txn, minimum);
  const uint64_t raised = txn.last_revision();
  if (minimum == 0 || txn.machine_version() < engine::kBoundedWork) return raised;
  RemoveAllClaims(txn);
  InvalidateRevisions(txn);
  return raised;
}

void RaiseCounter(engine::Txn& txn, uint64_t minimum) {
  if (minimum <= txn.last_revision()) return;
  txn.RaiseRevision(minimum);
  // Other commands reach the digest through the rows that hold their revisions.
  txn.digest().State(engine::EncodeRevision(minimum));
}

// A client that is still waiting queues again when its node next refreshes its place.
void RemoveAllClaims(engine::Txn& txn) {
  for (const auto kind : {types::TreeKind::kElements, types::TreeKind::kDeadlines}) {
    types::WritableTree tree(txn, kLockTreesId, kind);
    if (const uint64_t rows = tree.size(); rows > 0) tree.EraseRanks(0, rows);
  }
}

void InvalidateRevisions(engine::Txn& txn) {
  if (HasKeys(txn)) types::ReviseAllKeys(txn);
  txn.observers().Notify(&engine::KeyObserver::OnAllRevised);
  for (int db = 0; db < engine::kDatabases; ++db) txn.events().TouchDatabase(db);
}

void RaiseCounterToClock(engine::Txn& txn) {
  if (txn.machine_version() < engine::kNewHistories) return;
  RaiseCounter(txn, replica::RevisionAt(txn.wall_ms()));
}

}  // namespace metastore::coordination
