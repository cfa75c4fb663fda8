// DatabaseChange: the scope of a flush or swap, which key observers see as one change. The key of a
// KeyOwner is taken out of database 0 and put back afterwards, so it keeps its value.
#pragma once

#include <optional>

#include "engine/core/txn.h"
#include "types/core/keyspace.h"

namespace metastore::types {

class DatabaseChange {
 public:
  DatabaseChange(engine::Txn& txn, bool includes_database_0) : txn_(txn), bulk_(txn.observers()) {
    if (txn.observers().owner() == nullptr || !includes_database_0) return;
    WritableKey key = OwnedKey();
    if (key.found() != nullptr) kept_ = *key.found();
    key.Release();
  }

  // Not part of the destructor, because it may exceed the memory budget.
  void Finish() {
    if (kept_) OwnedKey().Put(kept_->header(), kept_->payload());
  }

 private:
  WritableKey OwnedKey() const { return {txn_, 0, txn_.observers().owner()->key()}; }

  engine::Txn& txn_;
  const engine::KeyObservers::Bulk bulk_;
  std::optional<Record> kept_;
};

}  // namespace metastore::types
