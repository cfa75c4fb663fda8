// SavePoint: rolls a Txn back when its scope ends, also by an exception, unless Keep was called.
#pragma once

#include "engine/core/txn.h"

namespace metastore::engine {

class SavePoint {
 public:
  explicit SavePoint(Txn* txn) : txn_(txn) { txn_->SetSavePoint(); }
  ~SavePoint() {
    if (keep_) {
      txn_->PopSavePoint();
    } else {
      txn_->RollbackToSavePoint();
    }
  }
  SavePoint(const SavePoint&) = delete;
  SavePoint& operator=(const SavePoint&) = delete;

  void Keep() { keep_ = true; }

 private:
  Txn* const txn_;
  bool keep_ = false;
};

}  // namespace metastore::engine
