// HeapLoan: charges the Lua heap of a script to its command's MemoryBudget, and returns the heap to
// the system when the command ends. The charges follow from the script's allocations alone, so they
// are equal on all replicas.
#pragma once

#include <cstdint>

#include "base/running.h"

namespace metastore::script {

class Arena;

// It is in force on this thread until it is destroyed. The MemoryBudget and the Arena must
// outlive it.
class HeapLoan {
 public:
  HeapLoan() = default;
  ~HeapLoan();
  HeapLoan(const HeapLoan&) = delete;
  HeapLoan& operator=(const HeapLoan&) = delete;

  // For an arena that is about to grow to `bytes`. Returns the size up to which it may grow, which
  // is less if the budget is exceeded.
  static uint64_t Cover(Arena* arena, uint64_t bytes) {
    if (this_run.heap_loan == nullptr) return UINT64_MAX;
    if (bytes > this_run.heap_loan->covered_bytes_) this_run.heap_loan->Grow(arena, bytes);
    return this_run.heap_loan->covered_bytes_;
  }
  // For an arena whose owner returns the heap itself. It need not outlive the loan.
  static void Forget(const Arena* arena) {
    if (this_run.heap_loan != nullptr && this_run.heap_loan->arena_ == arena)
      this_run.heap_loan->arena_ = nullptr;
  }

 private:
  // Small scripts run even while other reads hold the whole budget.
  static constexpr uint64_t kFreeBytes = 1 << 20;
  static constexpr uint64_t kStepBytes = 256 << 10;

  void Grow(Arena* arena, uint64_t bytes);

  const RunningScope<&Running::heap_loan> scope_{this};
  Arena* arena_ = nullptr;
  uint64_t covered_bytes_ = kFreeBytes;
};

}  // namespace metastore::script
