// HeapLoan: charges the Lua heap of a script to its command's MemoryBudget, and returns the heap to
// the system when the command ends. The charges follow from the script's allocations alone, so they
// are equal on all replicas.
#pragma once

#include <cstdint>
#include <utility>

namespace metastore::script {

class Arena;

// It is in force on this thread until it is destroyed. The MemoryBudget and the Arena must
// outlive it.
class HeapLoan {
 public:
  HeapLoan() : outer_(std::exchange(current_, this)) {}
  ~HeapLoan();
  HeapLoan(const HeapLoan&) = delete;
  HeapLoan& operator=(const HeapLoan&) = delete;

  // For an arena that is about to grow to `bytes`. Returns the size up to which it may grow, which
  // is less if the budget is exceeded.
  static uint64_t Cover(Arena* arena, uint64_t bytes) {
    if (current_ == nullptr) return UINT64_MAX;
    if (bytes > current_->covered_bytes_) current_->Grow(arena, bytes);
    return current_->covered_bytes_;
  }
  // For an arena whose owner returns the heap itself. It need not outlive the loan.
  static void Forget(const Arena* arena) {
    if (current_ != nullptr && current_->arena_ == arena) current_->arena_ = nullptr;
  }

 private:
  // Small scripts run even while other reads hold the whole budget.
  static constexpr uint64_t kFreeBytes = 1 << 20;
  static constexpr uint64_t kStepBytes = 256 << 10;

  void Grow(Arena* arena, uint64_t bytes);

  static constinit inline thread_local HeapLoan* current_ = nullptr;
  HeapLoan* const outer_;
  Arena* arena_ = nullptr;
  uint64_t covered_bytes_ = kFreeBytes;
};

}  // namespace metastore::script
