#include "types/core/slot_walks.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "engine/core/cluster_settings.h"
#include "types/core/keyspace_rows.h"

namespace metastore::types {
namespace {

using engine::Family;
using engine::Iterator;
using engine::SlotState;
using engine::SlotStates;

constexpr int kSlotShift = 64 - kSlotBits;
// The tag, the physical prefix and the expiry time precede the hash in a row of an expiry index.
constexpr size_t kDeadlineHeadBytes = 2 + sizeof(uint64_t);

int SlotAt(std::string_view row, size_t hash_offset) {
  return static_cast<int>(ReadBig64(row.data() + hash_offset) >> kSlotShift);
}

// A slot of another shard has no data.
bool HasHiddenData(const SlotStates* states) {
  return states != nullptr &&
         (states->Any(SlotState::kImporting) || states->Any(SlotState::kPrepared) ||
          states->Any(SlotState::kDropping) || states->Any(SlotState::kUnverified));
}

class FilteredRows : public Iterator {
 public:
  FilteredRows(std::unique_ptr<Iterator> rows, SlotStates::Pointer states)
      : rows_(std::move(rows)), states_(std::move(states)) {}

  bool Valid() const override { return rows_->Valid(); }
  std::string_view key() const override { return rows_->key(); }
  std::string_view value() const override { return rows_->value(); }
  void Seek(std::string_view key) override {
    rows_->Seek(key);
    SkipForwards();
  }
  void Next() override {
    rows_->Next();
    SkipForwards();
  }
  void SeekForPrev(std::string_view key) override {
    rows_->SeekForPrev(key);
    SkipBackwards();
  }
  void Prev() override {
    rows_->Prev();
    SkipBackwards();
  }

 protected:
  virtual void SkipForwards() = 0;
  virtual void SkipBackwards() = 0;

  const std::unique_ptr<Iterator> rows_;
  const SlotStates::Pointer states_;
};

class VisibleKeys final : public FilteredRows {
 public:
  VisibleKeys(std::unique_ptr<Iterator> rows, const engine::View& view)
      : FilteredRows(std::move(rows), view.databases().slots), prefix_(PrefixOf(view, 0)) {
    const std::string stream = engine::ReadClusterSettings(view).change_stream;
    if (!stream.empty()) stream_ = MetaKey(prefix_, stream);
  }

 private:
  void SkipForwards() override {
    while (Valid() && key() != stream_) {
      const int first = SlotAt(key(), 1);
      int end = first;
      while (end < kSlots && !IsReadable(states_->Of(end))) ++end;
      if (end == first) return;
      const std::string next = end == kSlots
                                   ? PrefixRangeEnd(prefix_)
                                   : HashBound(prefix_, static_cast<uint64_t>(end) << kSlotShift);
      rows_->Seek(key() < stream_ ? std::min(stream_, next) : next);
    }
  }
  void SkipBackwards() override { CHECK_MSG(false, "visible keys are walked forwards only"); }

  const uint8_t prefix_;
  std::string stream_;  // the meta key; empty while the stream is off
};

class WritableDeadlines final : public FilteredRows {
 public:
  using FilteredRows::FilteredRows;

 private:
  bool IsAtFixedRow() const {
    return Valid() && !IsWritable(states_->Of(SlotAt(key(), kDeadlineHeadBytes)));
  }
  void SkipForwards() override {
    while (IsAtFixedRow()) rows_->Next();
  }
  void SkipBackwards() override {
    while (IsAtFixedRow()) rows_->Prev();
  }
};

}  // namespace

std::unique_ptr<Iterator> NewVisibleKeys(const engine::View& view, int db) {
  const uint8_t prefix = PrefixOf(view, db);
  auto rows = view.NewIterator(Family::kMeta, PrefixBytes(prefix), PrefixRangeEnd(prefix));
  if (db != 0 || !HasHiddenData(engine::SlotStatesOf(view))) return rows;
  return std::make_unique<VisibleKeys>(std::move(rows), view);
}

std::unique_ptr<Iterator> NewWritableDeadlines(const engine::View& view, std::string_view lower,
                                               std::string_view upper) {
  auto rows = view.NewIterator(Family::kIndex, lower, upper);
  if (!HasFixedData(view)) return rows;
  return std::make_unique<WritableDeadlines>(std::move(rows), view.databases().slots);
}

bool IsWritableMetaKey(const engine::View& view, std::string_view meta_key) {
  const SlotStates* const states = engine::SlotStatesOf(view);
  return states == nullptr || IsWritable(states->Of(SlotAt(meta_key, 1)));
}

bool HasFixedData(const engine::View& view) {
  const SlotStates* const states = engine::SlotStatesOf(view);
  return states != nullptr && (states->Any(SlotState::kFrozen) || HasHiddenData(states));
}

SlotSet WritableSlots(const engine::View& view) {
  const SlotStates* const states = engine::SlotStatesOf(view);
  if (states == nullptr) return SlotSet::All();
  SlotSet slots = states->In(SlotState::kOwned);
  slots |= states->In(SlotState::kCopying);
  return slots;
}

bool WritableSlotsWatch::Gained(const engine::View& view) {
  if (writable_ && states_ == view.databases().slots) return false;
  states_ = view.databases().slots;
  const std::optional<SlotSet> before = std::exchange(writable_, WritableSlots(view));
  return before && !before->ContainsAll(*writable_);
}

}  // namespace metastore::types
