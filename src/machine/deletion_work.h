// DeletionWork: bounds the time that background deletions take in one entry. A count of keys cannot
// do that, because each key may have thousands of rows in secondary indexes.
#pragma once

#include <cstdint>

#include "engine/core/txn.h"

namespace metastore::replica {

class DeletionWork {
 public:
  // In script steps; a constant of the state machine from version 10. It admits about 10,000 keys
  // with three indexed values each.
  static constexpr uint64_t kMaxSteps = 1'000'000;

  // The remaining keys must then be left for a later entry.
  bool spent() const { return steps_ >= kMaxSteps; }

  // Counts what the Txn does in its lifetime, which must be the same on every replica.
  class Scope {
   public:
    Scope(DeletionWork* work, const engine::Txn& txn)
        : work_(work), txn_(txn), start_(txn.script_steps()) {}
    ~Scope() {
      if (txn_.machine_version() >= engine::kBoundedWork) {
        work_->steps_ += txn_.script_steps() - start_;
      }
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    DeletionWork* const work_;
    const engine::Txn& txn_;
    const uint64_t start_;
  };

 private:
  uint64_t steps_ = 0;
};

}  // namespace metastore::replica
