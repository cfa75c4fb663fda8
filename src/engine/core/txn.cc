// The part of a Txn that does not depend on how rows are stored: versions and save points.
#include "engine/core/txn.h"

#include <algorithm>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/system_keys.h"

namespace metastore::engine {

void Txn::BeginEntry(uint64_t index, int64_t now_ms, uint64_t seed) {
  CHECK_LT(index, uint64_t{1} << (64 - kVersionCounterBits));
  entry_index_ = index;
  now_ms_ = now_ms;
  next_version_ = std::max(index, first_unborrowed_entry_) << kVersionCounterBits;
  weight_.Begin();
  random_ = Random(seed);
}

uint64_t Txn::NewVersion() {
  CHECK_MSG(next_version_ != 0, "a new ID outside an entry");
  const uint64_t entry = EntryOf(next_version_);
  if (entry > entry_index_ && entry >= first_unborrowed_entry_) [[unlikely]] {
    first_unborrowed_entry_ = entry + 1;
    std::string record;
    PutBig64(&record, first_unborrowed_entry_);
    Put(Family::kSystem, kBorrowedVersionsKey, std::move(record));
  }
  return next_version_++;
}

void Txn::LoadBorrowedVersions() {
  first_unborrowed_entry_ = 0;
  std::string record;
  if (!Get(Family::kSystem, kBorrowedVersionsKey, &record)) return;
  CHECK_MSG(record.size() == sizeof(uint64_t), "the record of borrowed versions is damaged");
  first_unborrowed_entry_ = ReadBig64(record.data());
}

void Txn::SetSavePoint() {
  SaveRows();
  observers().Notify(&KeyObserver::BeginCommand);
  save_points_.push_back({.digest = digest_.value(),
                          .last_revision = last_revision_,
                          .first_unborrowed_entry = first_unborrowed_entry_,
                          .removals = removals_.size(),
                          .events = events_.mark(),
                          .next_version = next_version_,
                          .random = random_,
                          .weight = weight_.Save(),
                          .charges = MemoryBudget::CurrentCharges(),
                          .undo_actions = undo_actions_.size()});
}

void Txn::RollbackToSavePoint() {
  CHECK(in_save_point());
  const Saved& saved = save_points_.back();
  RollBackRows();
  digest_.Restore(saved.digest);
  last_revision_ = saved.last_revision;
  first_unborrowed_entry_ = saved.first_unborrowed_entry;
  observers().Notify(&KeyObserver::RollBackTo, last_revision_);
  removals_.resize(saved.removals);
  events_.RollBack(saved.events);
  if (machine_version() >= kBoundedWork) {
    next_version_ = saved.next_version;
    random_ = saved.random;
    weight_.RollBack(saved.weight);
    MemoryBudget::RestoreCharges(saved.charges);
    for (; undo_actions_.size() > saved.undo_actions; undo_actions_.pop_back()) {
      undo_actions_.back()();
    }
  } else if (MemoryBudget::CurrentIsExceeded()) {
    // The weight counts a large value once per key, so writing the dropped values again would be
    // free. The budget still bounds the entry.
    weight_.Begin();
  }
  EndSavePoint();
}

void Txn::PopSavePoint() {
  CHECK(in_save_point());
  KeepRows();
  EndSavePoint();
}

void Txn::EndSavePoint() {
  save_points_.pop_back();
  if (in_save_point()) return;
  weight_.ForgetSaved();
  undo_actions_.clear();
}

}  // namespace metastore::engine
