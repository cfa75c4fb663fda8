#include "base/memory_budget.h"

#include <xxhash.h>

#include <algorithm>
#include <atomic>

#include "base/large_reads.h"
#include "base/read_turn.h"
#include "base/unwind.h"

namespace metastore {
namespace {

// Constants of the state machine. What the Txn needs for a row beyond its weight, and for a page
// beyond its edits:
constexpr uint64_t kRowBytes = 96;
constexpr uint64_t kPageBytes = 96;
// The key and header of a page in the WriteBatch, and the header of an edit:
constexpr uint64_t kStoredPageBytes = 64;
constexpr uint64_t kEditBytes = 4;
constexpr size_t kRecentWrites = 4096;

std::atomic<uint64_t> read_pool_bytes{UINT64_MAX};
std::atomic<uint64_t> most_read_bytes{UINT64_MAX};
std::atomic<uint64_t> drawn_bytes{0};
std::atomic<uint64_t> large_write_bytes{0};

MemoryBudget::MakeRoom& RoomMaker() {
  static MemoryBudget::MakeRoom make_room;
  return make_room;
}

uint64_t PresentPoolBytes() {
  const uint64_t most = most_read_bytes;
  return std::max<uint64_t>(read_pool_bytes, most - std::min<uint64_t>(most, large_write_bytes));
}

}  // namespace

void MemoryBudget::ChargeRow(uint64_t weight, std::string_view key) {
  if (!has_two_peaks_) return ChargeWrite(kWriteCopies * weight, 0);
  const bool is_tracked = !key.empty() && charges_.written_bytes >= tracks_from_bytes_;
  const uint64_t replaced = is_tracked ? Remember(XXH3_64bits(key.data(), key.size()), weight) : 0;
  const uint64_t growth = weight - std::min(weight, replaced);
  ChargeWrite(growth + (replaced == 0 ? kRowBytes : 0), growth);
}

void MemoryBudget::ChargeEdit(uint64_t weight, uint64_t page_hash, uint64_t bytes,
                              bool only_counts) {
  if (!has_two_peaks_) return ChargeWrite(kWriteCopies * weight, 0);
  // A branch with many such edits is stored whole.
  if (only_counts) return ChargeWrite(weight, 0);
  const bool is_first = charges_.written_bytes < tracks_from_bytes_ || Remember(page_hash, 1) == 0;
  const uint64_t stored = bytes + kEditBytes + (is_first ? kStoredPageBytes : 0);
  ChargeWrite(stored + (is_first ? kPageBytes : 0), stored);
}

void MemoryBudget::ChargeWrite(uint64_t written_bytes, uint64_t stored_bytes) {
  if (written_bytes > left() || 2 * (charges_.stored_bytes + stored_bytes) > granted_bytes_) {
    GrowOrThrow(written_bytes, stored_bytes);
  }
  charges_.written_bytes += written_bytes;
  charges_.stored_bytes += stored_bytes;
}

uint64_t MemoryBudget::Remember(uint64_t hash, uint64_t bytes) {
  if (recent_ == nullptr) recent_ = std::make_unique<RecentWrite[]>(kRecentWrites);
  RecentWrite& recent = recent_[hash % kRecentWrites];
  const uint64_t before = recent.hash == hash ? recent.bytes : 0;
  recent = {hash, std::max(before, bytes)};
  return before;
}

void MemoryBudget::RestoreCharges(const Charges& charges) {
  if (this_run.budget == nullptr) return;
  this_run.budget->charges_ = charges;
  this_run.budget->recent_.reset();
}

bool MemoryBudget::IsPageFull(uint64_t page_bytes) {
  return !Fits(page_bytes) && !this_run.budget->PoolHas(page_bytes) && !this_run.needs_whole_pages;
}

bool MemoryBudget::GivesWay() {
  if (this_run.budget == nullptr || !this_run.budget->pooled_) return false;
  const bool blocks_write = this_run.budget->granted_bytes_ >= kLargeBytes && ReadsHoldTooMuch();
  if (!blocks_write && !large_reads::MustStop(this_run.budget)) return false;
  this_run.budget->wanted_bytes_ = this_run.budget->granted_bytes_ + large_write_bytes;
  return true;
}

bool MemoryBudget::PoolHas(uint64_t bytes) const {
  const uint64_t pool = read_pool_bytes;
  return pooled_ && bytes <= pool - std::min<uint64_t>(pool, drawn_bytes);
}

bool MemoryBudget::TryHold(uint64_t bytes) {
  if (this_run.budget != nullptr && bytes > this_run.budget->left() &&
      !this_run.budget->Grow(bytes, 0))
    return false;
  Hold(bytes);
  return true;
}

void MemoryBudget::GrowOrThrow(uint64_t bytes, uint64_t stored_bytes) {
  if (!Grow(bytes, stored_bytes)) throw unwind::MemoryExceeded();
}

bool MemoryBudget::Grow(uint64_t bytes, uint64_t stored_bytes) {
  const uint64_t used = charges_.held_bytes + charges_.written_bytes;
  const uint64_t wanted = std::max(used + std::min(bytes, UINT64_MAX - used),
                                   2 * (charges_.stored_bytes + stored_bytes));
  if (pooled_ ? !DrawFromPool(std::max(wanted - granted_bytes_, kReadStepBytes))
              : wanted > limit_bytes_) {
    wanted_bytes_ = wanted;
    return false;
  }
  if (pooled_) return true;
  granted_bytes_ = wanted + std::min(kLargeBytes, limit_bytes_ - wanted);
  if (granted_bytes_ > large_write_bytes) large_write_bytes = granted_bytes_;
  if (RoomMaker()) RoomMaker()(granted_bytes_ - used, wanted);
  return true;
}

void MemoryBudget::DrawAhead(uint64_t bytes) {
  const ReadTurn* const turn = ReadTurn::current();
  if (!pooled_ || turn == nullptr || bytes <= left()) return;
  DrawFromPool(bytes - left(), /*may_pause=*/true);
  if (!turn->is_refused()) return;
  wanted_bytes_ = bytes;
  throw unwind::MemoryExceeded();
}

bool MemoryBudget::DrawFromPool(uint64_t bytes, bool may_pause) {
  ReadTurn* const turn = ReadTurn::current();
  // The other half is for the read that has the turn, and for those on the I/O threads.
  const uint64_t shared = std::min<uint64_t>(read_pool_bytes, most_read_bytes / 2);
  if (large_reads::MustStop(this)) return false;
  for (uint64_t drawn = drawn_bytes;; drawn = drawn_bytes) {
    if (turn != nullptr && drawn + ReadTurn::KeptBytes() + bytes > shared) {
      if (!turn->Admit(may_pause)) return false;
      drawn = drawn_bytes;
    }
    const uint64_t pool = PresentPoolBytes();
    if (bytes <= pool - std::min(pool, drawn)) {
      if (drawn_bytes.compare_exchange_weak(drawn, drawn + bytes)) break;
      continue;
    }
    // A read that wants far more than any other holds is itself the cause.
    const uint64_t own = granted_bytes_ - kReadStepBytes;
    if (bytes > pool - std::min(pool, own)) return false;
    const bool has_stopped_one =
        large_reads::StopLargerThan(std::max(granted_bytes_, (own + bytes) / 2));
    if (!has_stopped_one && drawn_bytes >= drawn) return false;
  }
  limit_bytes_ = granted_bytes_ += bytes;
  if (granted_bytes_ >= large_reads::kMinBytes) large_reads::Hold(this, granted_bytes_);
  return true;
}

void MemoryBudget::ReturnToPool() const {
  drawn_bytes -= granted_bytes_ - kReadStepBytes;
  if (granted_bytes_ >= large_reads::kMinBytes) large_reads::End(this);
}

void MemoryBudget::SetReadPoolBytes(uint64_t bytes, uint64_t most_bytes) {
  read_pool_bytes = bytes;
  most_read_bytes = std::max(bytes, most_bytes);
}

uint64_t MemoryBudget::ReadPoolBytes() { return read_pool_bytes; }

uint64_t MemoryBudget::MostReadBytes() { return most_read_bytes; }

bool MemoryBudget::ReadsHoldTooMuch() { return drawn_bytes > PresentPoolBytes(); }

void MemoryBudget::SetMakeRoom(MakeRoom make_room) { RoomMaker() = std::move(make_room); }

bool MemoryBudget::HasLargeWrite() { return large_write_bytes > 0; }

bool MemoryBudget::HasLargeCommand() { return HasLargeWrite() || drawn_bytes > kLargeBytes; }

void MemoryBudget::EndLargeWrite() { large_write_bytes.store(0, std::memory_order_relaxed); }

}  // namespace metastore
