#include "features/search/derived/snapshot.h"

#include "engine/core/system_keys.h"

namespace metastore::search {
namespace {

// Finds the differences by bisection. Up to the tree's last row, either every live slot has a row
// or every row has a live slot, so a range that has as many of each has no difference.
struct Bisection {
  void Run(size_t first, size_t end, RankRange rows, uint64_t expected) const {
    if (rows.size() == expected) return;
    pace(1);
    if (end - first <= Bitmap::kWordBits) return Compare(first, end, rows);
    const size_t words = (end - first + Bitmap::kWordBits - 1) / Bitmap::kWordBits;
    const size_t middle = first + words / 2 * Bitmap::kWordBits;
    const uint64_t rank = tree.Rank(SequenceKey(snapshot.slot(middle).sequence));
    const uint64_t below = live->bits.Count(first, middle);
    Run(first, middle, {rows.first, rank}, below);
    Run(middle, end, {rank, rows.end}, expected - below);
  }

  void Compare(size_t first, size_t end, RankRange rows) const {
    pace(end - first);
    types::TreeCursor row(tree);
    for (size_t i = first; i < end; ++i) {
      if (!live->bits[i]) continue;
      const uint64_t sequence = snapshot.slot(i).sequence;
      if (rows.size() > 0) row.MoveTo(rows.first);
      if (rows.size() > 0 && ReadBig64(row.key().data()) < sequence) {
        const uint64_t rank = tree.Rank(SequenceKey(sequence));
        AddUnslotted({std::exchange(rows.first, rank), rank});
        if (rows.size() > 0) row.MoveTo(rows.first);
      }
      if (rows.size() > 0 && ReadBig64(row.key().data()) == sequence) {
        ++rows.first;
        continue;
      }
      live->bits.Clear(i);
      --live->count;
      live->length -= snapshot.slot(i).length;
    }
    AddUnslotted(rows);
  }

  void AddUnslotted(RankRange rows) const {
    if (rows.size() > 0) unslotted->push_back(rows);
  }

  const Snapshot& snapshot;
  const types::Tree& tree;
  const Pace& pace;
  LiveSlots* live;
  std::vector<RankRange>* unslotted;
};

}  // namespace

uint64_t AppliedIndex(const engine::View& view) {
  std::string value;
  if (!view.Get(engine::Family::kSystem, engine::kAppliedKey, &value)) return 0;
  return engine::DecodeApplied(value).value_or(engine::Applied()).index;
}

uint32_t Snapshot::LowerBound(uint64_t sequence) const {
  uint32_t low = 0;
  for (auto high = static_cast<uint32_t>(slots.size()); low < high;) {
    const uint32_t middle = low + (high - low) / 2;
    if (slot(middle).sequence < sequence) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

std::optional<uint32_t> Snapshot::FindSlot(uint64_t sequence) const {
  if (sequence >= watermark()) return std::nullopt;
  const uint32_t found = LowerBound(sequence);
  return slot(found).sequence == sequence ? std::optional(found) : std::nullopt;
}

uint64_t Snapshot::bytes() const {
  uint64_t sum = slots.bytes() + keys.bytes() + live.bits.bytes();
  for (const Part& part : parts) sum += part.words ? part.words->bytes() : 0;
  for (const auto& [field, index] : vectors)
    sum += index.codes.bytes() + Graph::BytesFor(index.codes);
  return sum;
}

uint64_t Snapshot::CountUnread() const {
  uint64_t unread = 0;
  ForEachPart([&](const Part& part, size_t first) {
    if (!part.words) unread += live.bits.Count(first, first + part.slots);
  });
  return unread;
}

uint64_t Snapshot::CountUnlinked() const {
  uint64_t unlinked = 0;
  for (const auto& [field, index] : vectors) unlinked += index.CountUnlinked();
  return unlinked;
}

std::vector<RankRange> Snapshot::DropMissing(const types::Tree& sequence, const Pace& pace,
                                             LiveSlots* of_view) const {
  std::vector<RankRange> unslotted;
  const Bisection bisection = {*this, sequence, pace, of_view, &unslotted};
  const uint64_t below = sequence.Rank(SequenceKey(watermark()));
  size_t end = slots.size();
  if (below == sequence.size()) {
    end = below == 0 ? 0 : LowerBound(ReadBig64(sequence.At(below - 1).key().data()) + 1);
    if (end < slots.size()) bisection.Compare(end, slots.size(), {below, below});
  }
  bisection.Run(0, end, {0, below}, of_view->count);
  bisection.AddUnslotted({below, sequence.size()});
  return unslotted;
}

}  // namespace metastore::search
