// MemoryBudget: the memory that the command running on this thread may use.
//
// The budget counts the sizes of data, never allocations, so that every replica refuses a write at
// the same point whatever its allocator and caches do. The Txn charges writes and resp::Writer
// charges replies; code that gathers stored data charges what it keeps. Scanning is free.
//
// A write has two peaks. While it runs, memory holds its temporaries and what it has `written`.
// While it is committed, the temporaries are gone and what it has `stored` exists twice, in the
// WriteBatch and in the memtable. Each peak must fit in the budget.
//
// A charge past the limit throws (unwind.h). Without a budget on the thread, charges do nothing.
// The weights below and every charge of a write command are part of the state machine's version.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "base/running.h"
#include "base/unwind.h"
#include "base/work_watch.h"

namespace metastore {

class MemoryBudget {
 public:
  // Before state machine 12, both peaks are charged together as this many copies of a write.
  static constexpr uint64_t kWriteCopies = 3;
  // A reply is copied when its buffer grows, and once more in a transaction.
  static constexpr uint64_t kReplyCopies = 2;
  // The place of one element in a growing container.
  static constexpr uint64_t kElementBytes = 96;

  // What a budget has been charged. A rollback restores it.
  struct Charges {
    uint64_t held_bytes = 0;
    uint64_t written_bytes = 0;
    uint64_t stored_bytes = 0;
  };

  // The budget of a write. It is in force on this thread until it is destroyed.
  explicit MemoryBudget(uint64_t limit_bytes) : MemoryBudget(limit_bytes, {0, 0, 0}, false) {}
  // The same after `earlier` writes of the entry. `has_two_peaks` holds from state machine 12.
  MemoryBudget(uint64_t limit_bytes, const Charges& earlier, bool has_two_peaks)
      : scope_(this),
        limit_bytes_(limit_bytes),
        granted_bytes_(std::min(limit_bytes, (PeakOf(earlier) / kLargeBytes + 1) * kLargeBytes)),
        charges_(earlier),
        tracks_from_bytes_(earlier.written_bytes + kUntrackedBytes),
        has_two_peaks_(has_two_peaks) {}
  // The budget of a read. All running reads of the process draw on one pool, so no replicated
  // state may depend on the outcome.
  struct ForRead {};
  explicit MemoryBudget(ForRead /*tag*/) : MemoryBudget(kReadStepBytes) { pooled_ = true; }

  ~MemoryBudget() {
    if (pooled_ && granted_bytes_ > kReadStepBytes) ReturnToPool();
  }
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;

  // Stays true even if a script has caught the exception.
  bool exceeded() const { return wanted_bytes_ != 0; }
  // The size of the budget that would have admitted the refused charge.
  uint64_t wanted_bytes() const { return wanted_bytes_; }
  const Charges& charges() const { return charges_; }
  static uint64_t PeakOf(const Charges& charges) {
    return std::max(charges.held_bytes + charges.written_bytes, 2 * charges.stored_bytes);
  }

  // For a write that can choose a method that needs less memory.
  static bool Fits(uint64_t bytes) {
    return this_run.budget == nullptr ||
           bytes <= this_run.budget->limit_bytes_ - PeakOf(this_run.budget->charges_);
  }
  // For a command that may return a shorter page, and has been charged `page_bytes` for it so far.
  // True once less than that is left, so that a page takes about half of the memory.
  static bool IsPageFull(uint64_t page_bytes);
  // In its scope no page is full. It is for a command whose client does not see the page before
  // the next command acts on it.
  using WholePages = RunningScope<&Running::needs_whole_pages>;
  // For a read that may run long without a charge. If it holds memory that a large write or a
  // smaller read now needs, its budget counts as exceeded and it must stop.
  static bool GivesWay();
  // For memory that is freed before the next charge.
  static void Require(uint64_t bytes) {
    if (this_run.budget != nullptr && bytes > this_run.budget->left()) [[unlikely]] {
      this_run.budget->GrowOrThrow(bytes, 0);
    }
  }
  // Before a stored value is loaded, so that a read can wait for the memory (base/read_turn.h). It
  // charges nothing, and does not affect writes.
  static void Expect(uint64_t value_bytes) {
    if (value_bytes > kReadStepBytes / kReplyCopies && this_run.budget != nullptr) [[unlikely]] {
      this_run.budget->DrawAhead(kReplyCopies * value_bytes);
    }
  }
  // For memory that is kept until the command or the innermost Temporaries ends.
  static void Hold(uint64_t bytes) {
    Require(bytes);
    if (this_run.budget != nullptr) this_run.budget->charges_.held_bytes += bytes;
  }
  // The same, but false instead of an exception.
  static bool TryHold(uint64_t bytes);
  // Takes back a Hold.
  static void Release(uint64_t bytes) {
    if (this_run.budget != nullptr) this_run.budget->charges_.held_bytes -= bytes;
  }
  static void HoldElement(uint64_t bytes) { Hold(kElementBytes + bytes); }
  // For a write that changes the weight of its entry (engine/core/entry_weight.h). With a `key`,
  // the write replaces the command's earlier ones of that key.
  static void Write(uint64_t weight_before, uint64_t weight_after, std::string_view key = {}) {
    WorkWatch::Add(WorkWatch::kRowWeight);
    if (this_run.budget != nullptr && weight_after > weight_before) {
      this_run.budget->ChargeRow(weight_after - weight_before, key);
    }
  }
  // For an edit of a page with `bytes` of data. `only_counts`: it adjusts the counts of a branch.
  static void EditPage(uint64_t weight, uint64_t page_hash, uint64_t bytes, bool only_counts) {
    WorkWatch::Add(WorkWatch::kRowWeight);
    if (this_run.budget != nullptr)
      this_run.budget->ChargeEdit(weight, page_hash, bytes, only_counts);
  }
  // Bytes that were charged as stored have moved to another page, which was charged for them too.
  static void Unstore(uint64_t bytes) {
    if (this_run.budget == nullptr) return;
    this_run.budget->charges_.stored_bytes -=
        std::min(bytes, this_run.budget->charges_.stored_bytes);
  }
  // An upper bound on the charge for gathering `rows` rows of at most `row_bytes` and writing them.
  static constexpr uint64_t RewriteBytes(uint64_t rows, uint64_t row_bytes) {
    return rows * (1 + kWriteCopies) * (kElementBytes + row_bytes);
  }
  static bool CurrentIsExceeded() {
    return this_run.budget != nullptr && this_run.budget->exceeded();
  }

  static Charges CurrentCharges() {
    return this_run.budget == nullptr ? Charges{0, 0, 0} : this_run.budget->charges_;
  }
  static void RestoreCharges(const Charges& charges);

  // Releases what was held during its lifetime. Writes stay charged.
  class Temporaries {
   public:
    Temporaries() : held_bytes_(CurrentCharges().held_bytes) {}
    ~Temporaries() { Release(); }
    Temporaries(const Temporaries&) = delete;
    Temporaries& operator=(const Temporaries&) = delete;
    void Release() const {
      if (this_run.budget != nullptr) this_run.budget->charges_.held_bytes = held_bytes_;
    }

   private:
    const uint64_t held_bytes_;
  };

  // Replaces this thread's budget. With null, nothing is charged.
  using Scope = RunningScope<&Running::budget>;

  // The rest concerns the memory of the whole process. Any thread may call it.

  // Reads can always share `bytes`, which is unlimited at first. They can share up to
  // `most_bytes` as far as no large write needs that memory.
  static void SetReadPoolBytes(uint64_t bytes, uint64_t most_bytes = 0);
  static uint64_t ReadPoolBytes();
  static uint64_t MostReadBytes();
  // Whether running reads hold memory that a large write now needs.
  static bool ReadsHoldTooMuch();
  // Called on the command's thread before a large write takes `bytes` more, which makes
  // `total_bytes`. It may wait, and poll the WorkWatch. Set it while no command runs.
  using MakeRoom = std::function<void(uint64_t bytes, uint64_t total_bytes)>;
  static void SetMakeRoom(MakeRoom make_room);
  // The memory limit that a committed write waits for in MakeRoom, or 0.
  static constinit inline std::atomic<uint64_t> awaited_limit_bytes = 0;
  static bool HasLargeWrite();
  static bool HasLargeCommand();
  // The writes so far are committed.
  static void EndLargeWrite();

 private:
  // A read gets this much without touching the pool, and draws at least this much at a time.
  static constexpr uint64_t kReadStepBytes = 256 << 10;
  // A command is large beyond this size, and then grows in steps of it.
  static constexpr uint64_t kLargeBytes = 16 << 20;
  // After writing this much, a command remembers which rows and pages it has changed recently.
  static constexpr uint64_t kUntrackedBytes = 64 << 10;
  struct RecentWrite {
    uint64_t hash = 0;
    uint64_t bytes = 0;
  };

  uint64_t left() const { return granted_bytes_ - charges_.held_bytes - charges_.written_bytes; }
  bool PoolHas(uint64_t bytes) const;
  void ChargeRow(uint64_t weight, std::string_view key);
  void ChargeEdit(uint64_t weight, uint64_t page_hash, uint64_t bytes, bool only_counts);
  void ChargeWrite(uint64_t written_bytes, uint64_t stored_bytes);
  // Returns the most that a recent write with this hash was charged, or 0.
  uint64_t Remember(uint64_t hash, uint64_t bytes);
  bool Grow(uint64_t bytes, uint64_t stored_bytes);
  void GrowOrThrow(uint64_t bytes, uint64_t stored_bytes);
  void DrawAhead(uint64_t bytes);
  bool DrawFromPool(uint64_t bytes, bool may_pause = false);
  void ReturnToPool() const;

  const Scope scope_;
  uint64_t limit_bytes_;    // of a read: what it has drawn so far
  uint64_t granted_bytes_;  // the part of the limit for which the node has made room
  Charges charges_;
  uint64_t wanted_bytes_ = 0;
  const uint64_t tracks_from_bytes_;
  std::unique_ptr<RecentWrite[]> recent_;
  const bool has_two_peaks_;
  bool pooled_ = false;
};

}  // namespace metastore
