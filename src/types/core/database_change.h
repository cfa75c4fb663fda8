// DatabaseChange: the scope of a flush or swap, which the change stream records as one entry.
//
// Changes of single keys are not recorded meanwhile. The stream's own key is taken out of database
// 0 and put back afterwards, so it keeps its unread entries and consumer groups.
#pragma once

#include <optional>

#include "engine/core/change_recorder.h"
#include "engine/core/txn.h"
#include "types/core/keyspace.h"

namespace metastore::types {

class DatabaseChange {
 public:
  DatabaseChange(engine::Txn& txn, bool includes_database_0) : pause_(txn) {
    if (pause_.recorder == nullptr || !includes_database_0) return;
    WritableKey key(txn, 0, pause_.recorder->stream_key());
    if (key.found() != nullptr) stream_ = *key.found();
    key.Release();
  }

  // Null if the change stream is off.
  engine::ChangeRecorder* recorder() const { return pause_.recorder; }

  // Not part of the destructor, because it may exceed the memory budget.
  void Finish() {
    if (!stream_) return;
    WritableKey(pause_.txn, 0, recorder()->stream_key()).Put(stream_->header(), stream_->payload());
  }

 private:
  const engine::Txn::Unrecorded pause_;
  std::optional<Record> stream_;
};

}  // namespace metastore::types
