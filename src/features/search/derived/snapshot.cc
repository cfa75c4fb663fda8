#include "features/search/derived/snapshot.h"

#include "engine/core/system_keys.h"

namespace metastore::search {
namespace {

// Finds the missing rows by bisection. A range that has as many rows as live slots has lost none.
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
      if (rows.size() > 0) row.MoveTo(rows.first);
      if (rows.size() > 0 && ReadBig64(row.key().data()) == snapshot.slot(i).sequence) {
        ++rows.first;
        continue;
      }
      live->bits.Clear(i);
      --live->count;
      live->length -= snapshot.slot(i).length;
    }
  }

  const Snapshot& snapshot;
  const types::Tree& tree;
  const Pace& pace;
  LiveSlots* live;
};

}  // namespace

uint64_t AppliedIndex(const engine::View& view) {
  std::string value;
  if (!view.Get(engine::Family::kSystem, engine::kAppliedKey, &value)) return 0;
  return engine::DecodeApplied(value).value_or(engine::Applied()).index;
}

std::optional<uint32_t> Snapshot::FindSlot(uint64_t sequence) const {
  if (sequence >= watermark()) return std::nullopt;
  uint32_t low = 0;
  for (auto high = static_cast<uint32_t>(slots.size() - 1); low < high;) {
    const uint32_t middle = low + (high - low) / 2;
    if (slot(middle).sequence < sequence) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return slot(low).sequence == sequence ? std::optional(low) : std::nullopt;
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

void Snapshot::DropMissing(const types::Tree& sequence, const Pace& pace,
                           LiveSlots* of_view) const {
  const RankRange rows = {0, sequence.Rank(SequenceKey(watermark()))};
  Bisection{*this, sequence, pace, of_view}.Run(0, slots.size(), rows, of_view->count);
}

}  // namespace metastore::search
