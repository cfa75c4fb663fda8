// The part of StateMachine that keeps expired data from counting against maxmemory.
#include "machine/evict/limit.h"
#include "machine/state_machine.h"

namespace metastore::replica {

bool StateMachine::DeleteExpiredFirst(const Item& item) {
  if (item.kind != ItemKind::kWrite && item.kind != ItemKind::kTransaction &&
      item.kind != ItemKind::kWait && item.kind != ItemKind::kEvict) {
    return true;
  }
  engine::Txn& txn = engine_->txn();
  // The item's client has not caused these deletions, so NOLOOP must not hide them from it.
  const engine::Origin origin = txn.events().origin();
  txn.events().set_origin({});
  const evict::ExpiredFirst::Outcome outcome = expired_first_.MakeSpace(txn);
  txn.events().set_origin(origin);
  if (outcome.keys + outcome.fields == 0 && !outcome.incomplete) return true;
  tally_.expired_keys += outcome.keys;
  tally_.expired_fields += outcome.fields;
  if (eviction_ != nullptr) eviction_->expired_for_space += outcome.keys + outcome.fields;
  txn.set_out_of_memory(!outcome.incomplete && evict::IsOutOfMemory(txn));
  return !outcome.incomplete;
}

}  // namespace metastore::replica
