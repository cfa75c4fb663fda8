// MemoryBudget: the memory that the command running on this thread may use.
//
// The budget counts the sizes of data, never allocations, so that every replica refuses a write at
// the same point whatever its allocator and caches do. The Txn charges writes and resp::Writer
// charges replies; code that gathers stored data charges what it keeps. Scanning is free.
//
// A charge past the limit throws (unwind.h). Without a budget on the thread, charges do nothing.
// The weights below and every charge of a write command are part of the state machine's version.
#pragma once

#include <cstdint>
#include <utility>

#include "base/unwind.h"
#include "base/work_watch.h"

namespace metastore {

class MemoryBudget {
 public:
  // A write is held by the Txn, the WriteBatch and the memtable.
  static constexpr uint64_t kWriteCopies = 3;
  // A reply is copied when its buffer grows, and once more in a transaction.
  static constexpr uint64_t kReplyCopies = 2;
  // The place of one element in a growing container.
  static constexpr uint64_t kElementBytes = 96;

  // The budget of a write. It is in force on this thread until it is destroyed.
  explicit MemoryBudget(uint64_t limit_bytes) : MemoryBudget(limit_bytes, false) {}
  // The budget of a read. All running reads of the process draw on one pool, so no replicated
  // state may depend on the outcome.
  static MemoryBudget ForRead() { return {kReadStepBytes, true}; }
  // The size of that pool; unlimited at first. Any thread.
  static void SetReadPoolBytes(uint64_t bytes);
  static uint64_t ReadPoolBytes();

  ~MemoryBudget() {
    current_ = outer_;
    if (pooled_ && limit_bytes_ > kReadStepBytes) ReturnToPool();
  }
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;

  // Stays true even if a script has caught the exception.
  bool exceeded() const { return exceeded_; }
  uint64_t written_bytes() const { return written_bytes_; }

  // For a write that can choose a method that needs less memory.
  static bool Fits(uint64_t bytes) { return current_ == nullptr || bytes <= current_->left(); }
  // For memory that is freed before the next charge.
  static void Require(uint64_t bytes) {
    if (!Fits(bytes)) [[unlikely]] {
      current_->GrowOrThrow(bytes);
    }
  }
  // For memory that is kept until the command or the innermost Temporaries ends.
  static void Hold(uint64_t bytes) {
    Require(bytes);
    if (current_ != nullptr) current_->held_bytes_ += bytes;
  }
  static void HoldElement(uint64_t bytes) { Hold(kElementBytes + bytes); }
  // For a write that changes the weight of its entry (engine/core/entry_weight.h).
  static void Write(uint64_t weight_before, uint64_t weight_after) {
    WorkWatch::Add(WorkWatch::kRowWeight);
    if (current_ == nullptr || weight_after <= weight_before) return;
    const uint64_t bytes = kWriteCopies * (weight_after - weight_before);
    Require(bytes);
    current_->written_bytes_ += bytes;
  }
  // An upper bound on the charge for gathering `rows` rows of at most `row_bytes` and writing them.
  static constexpr uint64_t RewriteBytes(uint64_t rows, uint64_t row_bytes) {
    return rows * (1 + kWriteCopies) * (kElementBytes + row_bytes);
  }
  static bool CurrentIsExceeded() { return current_ != nullptr && current_->exceeded_; }

  // What the current budget has been charged. A rollback restores it.
  struct Charges {
    uint64_t held_bytes = 0;
    uint64_t written_bytes = 0;
  };
  static Charges CurrentCharges() {
    if (current_ == nullptr) return {0, 0};
    return {current_->held_bytes_, current_->written_bytes_};
  }
  static void RestoreCharges(const Charges& charges) {
    if (current_ == nullptr) return;
    current_->held_bytes_ = charges.held_bytes;
    current_->written_bytes_ = charges.written_bytes;
  }

  // Releases what was held during its lifetime. Writes stay charged.
  class Temporaries {
   public:
    Temporaries() : held_bytes_(current_ == nullptr ? 0 : current_->held_bytes_) {}
    ~Temporaries() { Release(); }
    Temporaries(const Temporaries&) = delete;
    Temporaries& operator=(const Temporaries&) = delete;
    void Release() const {
      if (current_ != nullptr) current_->held_bytes_ = held_bytes_;
    }

   private:
    const uint64_t held_bytes_;
  };

  // Replaces this thread's budget, for a fiber that pauses and for engine/core/uncharged.h.
  static MemoryBudget* Exchange(MemoryBudget* budget) { return std::exchange(current_, budget); }

 private:
  // A read gets this much without touching the pool, and draws at least this much at a time.
  static constexpr uint64_t kReadStepBytes = 256 << 10;

  MemoryBudget(uint64_t limit_bytes, bool pooled)
      : outer_(std::exchange(current_, this)), limit_bytes_(limit_bytes), pooled_(pooled) {}
  uint64_t left() const { return limit_bytes_ - held_bytes_ - written_bytes_; }
  void GrowOrThrow(uint64_t bytes);
  void ReturnToPool() const;

  static constinit inline thread_local MemoryBudget* current_ = nullptr;

  MemoryBudget* const outer_;
  uint64_t limit_bytes_;
  uint64_t held_bytes_ = 0;
  uint64_t written_bytes_ = 0;
  const bool pooled_;
  bool exceeded_ = false;
};

}  // namespace metastore
