#include "types/legacy/unpaged_list.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/memory_budget.h"
#include "engine/core/system_keys.h"
#include "types/legacy/conversion.h"

namespace metastore::types {

using engine::Family;

namespace {

constexpr uint8_t kCounted = 0x02;
// An edit so near to an end moves the elements between, and the list stays dense.
constexpr uint64_t kMaxShift = 128;
// An index so near to an end of a counted list is walked to.
constexpr uint64_t kMaxWalk = 64;
// When more than this share of the rows of a counted list goes, counting what is left costs less
// than following each of them.
constexpr uint64_t kRecountShare = 16;
// The charge for a position in a growing vector.
constexpr uint64_t kPositionBytes = 24;

// Whether to copy the rows that stay instead of deleting the others. Copying writes fewer rows when
// most are removed, but it holds their values, which deleting does not.
bool ShouldRebuild(const CollectionHeader& header, uint64_t removed) {
  const uint64_t kept = header.count - removed;
  return removed > kept &&
         (MemoryBudget::Fits(MemoryBudget::RewriteBytes(kept, header.peak_bytes)) ||
          !MemoryBudget::Fits(MemoryBudget::RewriteBytes(removed, 0)));
}

bool IsCounted(const CollectionHeader& header) { return (header.traits & kCounted) != 0; }

std::string RowName(uint64_t position) {
  std::string name;
  PutBig64(&name, position);
  return name;
}

uint64_t PositionOf(const Ranked::Cursor& cursor) {
  CHECK_EQ(cursor.key().size(), sizeof(uint64_t));
  return ReadBig64(cursor.key().data());
}

Ranked RowsOf(const engine::View& view, const CollectionHeader& header, const ListEnds& ends) {
  return Ranked(view, Family::kData, header.id, RowName(ends.head), RowName(ends.tail));
}

// False: the bytes make no sense.
bool ParseEnds(const CollectionHeader& header, std::string_view rest, ListEnds* ends) {
  if (!TakeBig64(&rest, &ends->head)) return false;
  if (IsCounted(header)) return TakeBig64(&rest, &ends->tail) && rest.empty();
  ends->tail = ends->head + (header.count - 1) * kListStep;
  return rest.empty();
}

}  // namespace

ListEnds ListEnds::Of(const CollectionHeader& header, std::string_view rest) {
  ListEnds ends;
  CHECK_MSG(!header.unpaged() || ParseEnds(header, rest, &ends), "a list's record is damaged");
  return ends;
}

void ListEnds::AppendTo(const CollectionHeader& header, std::string* rest) const {
  if (!header.unpaged()) return;
  PutBig64(rest, head);
  if (IsCounted(header)) PutBig64(rest, tail);
}

Ranked::Cursor UnpagedList::At(uint64_t index) const {
  CHECK_LT(index, header_.count);
  const Ranked ranked = RowsOf(view_, header_, ends_);
  const auto from = [&](uint64_t position) {
    Ranked::Cursor cursor = ranked.LowerBound(RowName(position));
    CHECK_MSG(cursor.Valid() && PositionOf(cursor) == position, "a row of a list is missing");
    return cursor;
  };
  if (!IsCounted(header_)) return from(ends_.head + index * kListStep);
  if (index < kMaxWalk) {
    Ranked::Cursor cursor = from(ends_.head);
    for (; index > 0; --index) cursor.Next();
    return cursor;
  }
  if (uint64_t behind = header_.count - 1 - index; behind < kMaxWalk) {
    Ranked::Cursor cursor = from(ends_.tail);
    for (; behind > 0; --behind) cursor.Prev();
    return cursor;
  }
  return ranked.At(index);
}

void UnpagedList::Get(uint64_t index, std::string* element) const {
  uint64_t position = ends_.head + index * kListStep;
  if (IsCounted(header_) && index > 0) {
    if (index + 1 < header_.count) {
      const Ranked::Cursor cursor = At(index);
      CHECK_MSG(cursor.Valid(), "a row of a list is missing");
      element->assign(cursor.value());
      return;
    }
    position = ends_.tail;
  }
  const std::string row = RowsOf(view_, header_, ends_).RowKey(RowName(position));
  CHECK_MSG(view_.Get(Family::kData, row, element), "a row of a list is missing");
}

bool WritableUnpagedList::counted() const { return IsCounted(header()); }

WritableRanked WritableUnpagedList::ranked() const {
  return {txn(), Family::kData, header().id, RowName(ends_.head), RowName(ends_.tail)};
}

void WritableUnpagedList::PutRow(uint64_t position, std::string_view element) {
  PutUnpaged(txn(), Family::kData, ranked().RowKey(RowName(position)), std::string(element));
}

void WritableUnpagedList::DeleteRow(uint64_t position) {
  DeleteUnpaged(txn(), Family::kData, ranked().RowKey(RowName(position)));
}

std::vector<std::string> WritableUnpagedList::Copy(uint64_t start, uint64_t count,
                                                   std::span<const uint64_t> skipped) const {
  std::vector<std::string> kept;
  if (count == 0) return kept;
  kept.reserve(count - skipped.size());
  for (Ranked::Cursor cursor = At(start);; cursor.Next()) {
    CHECK_MSG(cursor.Valid(), "a row of a list is missing");
    if (!skipped.empty() && PositionOf(cursor) == skipped.front()) {
      skipped = skipped.subspan(1);
    } else {
      MemoryBudget::HoldElement(cursor.value().size());
      kept.emplace_back(cursor.value());
    }
    if (--count == 0) return kept;
  }
}

void WritableUnpagedList::Fill(uint64_t index, std::string_view element) {
  ends_ = {kListStart, kListStart + index * kListStep};
  PutRow(ends_.tail, element);
}

void WritableUnpagedList::Push(std::string_view element, bool front) {
  uint64_t& end = front ? ends_.head : ends_.tail;
  if (front ? end < kListStep : end > UINT64_MAX - kListStep) {
    // What is left of the range is less than a step: halves of it serve as places.
    if (!counted()) Count();
    InsertBetween(front ? 0 : size(), element);
    return;
  }
  if (front) {
    end -= kListStep;
  } else {
    end += kListStep;
  }
  if (counted()) {
    ranked().Insert(RowName(end), element);
  } else {
    PutRow(end, element);
  }
}

std::string WritableUnpagedList::Pop(bool front) {
  std::string element;
  Get(front ? 0 : size() - 1, &element);
  Trim(front ? 1 : 0, size() - 1);
  return element;
}

void WritableUnpagedList::Trim(uint64_t start, uint64_t count) {
  const uint64_t removed = size() - count;
  if (ShouldRebuild(header(), removed)) {
    MemoryBudget::Require(count * MemoryBudget::kElementBytes);
    Rebuild(Copy(start, count));
  } else if (!counted()) {
    for (; start > 0; --start, ends_.head += kListStep) DeleteRow(ends_.head);
    const uint64_t tail = ends_.head + (count - 1) * kListStep;
    for (; ends_.tail != tail; ends_.tail -= kListStep) DeleteRow(ends_.tail);
  } else {
    MemoryBudget::Hold(removed * kPositionBytes);
    std::vector<uint64_t> positions;
    ListEnds ends = ends_;
    if (start > 0) {
      Ranked::Cursor cursor = At(0);
      for (uint64_t i = 0; i < start; ++i, cursor.Next()) positions.push_back(PositionOf(cursor));
      ends.head = PositionOf(cursor);
    }
    if (start + count < size()) {
      Ranked::Cursor cursor = At(start + count - 1);
      ends.tail = PositionOf(cursor);
      for (uint64_t i = start + count; i < size(); ++i) {
        cursor.Next();
        positions.push_back(PositionOf(cursor));
      }
    }
    EraseRows(positions);
    ends_ = ends;
  }
}

void WritableUnpagedList::EraseRows(const std::vector<uint64_t>& positions) {
  WritableRanked ranked = this->ranked();
  if (counted() && positions.size() <= size() / kRecountShare) {
    for (uint64_t position : positions) ranked.Erase(RowName(position));
  } else {
    for (uint64_t position : positions) DeleteRow(position);
    Count();
  }
}

void WritableUnpagedList::Count() {
  header().traits |= kCounted;
  ranked().CountAll();
}

void WritableUnpagedList::Rebuild(std::vector<std::string> elements) {
  header().id = 0;
  header().traits = 0;
  owned_ = std::move(elements);
  packed_.assign(owned_.begin(), owned_.end());
}

void WritableUnpagedList::Set(uint64_t index, std::string_view element) {
  if (!counted()) return PutRow(ends_.head + index * kListStep, element);
  const uint64_t position = PositionOf(At(index));
  ranked().Replace(RowName(position), element);
}

void WritableUnpagedList::Insert(uint64_t index, std::string_view element) {
  if (index == 0 || index == size()) return Push(element, index == 0);
  if (!counted() && InsertByShift(index, element)) return;
  if (!counted()) Count();
  InsertBetween(index, element);
}

bool WritableUnpagedList::InsertByShift(uint64_t index, std::string_view element) {
  const uint64_t behind = size() - index;
  const bool front = index < behind;
  if (std::min(index, behind) > kMaxShift) return false;
  if (front ? ends_.head < kListStep : ends_.tail > UINT64_MAX - kListStep) return false;
  const std::vector<std::string> moved = Copy(front ? 0 : index, front ? index : behind);
  if (front) {
    ends_.head -= kListStep;
  } else {
    ends_.tail += kListStep;
  }
  uint64_t position = ends_.head + index * kListStep;
  PutRow(position, element);
  position = front ? ends_.head : position + kListStep;
  for (const std::string& bytes : moved) {
    PutRow(position, bytes);
    position += kListStep;
  }
  return true;
}

void WritableUnpagedList::InsertBetween(uint64_t index, std::string_view element) {
  for (;;) {
    // The free positions are those from low to high.
    uint64_t low = 0, high = UINT64_MAX, neighbour = 0;
    bool room = true;
    if (index > 0) {
      neighbour = PositionOf(At(index - 1));
      room = neighbour != UINT64_MAX;
      low = neighbour + 1;
    }
    if (index < size()) {
      neighbour = PositionOf(At(index));
      room = room && neighbour != 0;
      high = neighbour - 1;
    }
    if (room && low <= high) {
      const uint64_t position = low + (high - low) / 2;
      if (index == 0) ends_.head = position;
      if (index == size()) ends_.tail = position;
      ranked().Insert(RowName(position), element);
      return;
    }
    MakeRoom(neighbour);
  }
}

// The rows of the smallest aligned range around the position that is sparse enough are spread
// evenly over it. The larger the range the sparser it must be (1.5^bits rows in 2^bits positions),
// so it takes a share of its rows in insertions before it is too dense again: O(log n) rows are
// moved for each insertion, amortised (Bender et al., "Two Simplified Algorithms for Maintaining
// Order in a List", 2002).
void WritableUnpagedList::MakeRoom(uint64_t position) {
  struct Row {
    uint64_t position;
    std::string element;
  };
  std::deque<Row> rows;
  uint64_t mask = 0;
  {
    const Ranked ranked = RowsOf(txn(), header(), ends_);
    Ranked::Cursor up = ranked.LowerBound(RowName(position));
    Ranked::Cursor down = ranked.Before(RowName(position));
    uint64_t capacity = 5;  // 1.5^4
    for (int bits = 4;; ++bits, capacity += capacity / 2) {
      mask = UINT64_MAX >> (64 - bits);
      // Behind the ends lie the remains of other rows.
      while (rows.empty() || rows.back().position != ends_.tail) {
        const uint64_t next = PositionOf(up);
        if (next > (position | mask)) break;
        MemoryBudget::HoldElement(up.value().size());
        rows.push_back({next, std::string(up.value())});
        if (next != ends_.tail) up.Next();
      }
      while (rows.front().position != ends_.head) {
        const uint64_t next = PositionOf(down);
        if (next < (position & ~mask)) break;
        MemoryBudget::HoldElement(down.value().size());
        rows.push_front({next, std::string(down.value())});
        if (next != ends_.head) down.Prev();
      }
      if (rows.size() < capacity || bits == 64) break;
    }
  }
  {
    WritableRanked ranked = this->ranked();
    for (const Row& row : rows) ranked.Erase(RowName(row.position));
  }
  const uint64_t gap = mask / (rows.size() + 1);
  CHECK_GE(gap, 2u);
  const uint64_t first = (position & ~mask) + gap / 2;
  const uint64_t last = first + (rows.size() - 1) * gap;
  if (rows.front().position == ends_.head) ends_.head = first;
  if (rows.back().position == ends_.tail) ends_.tail = last;
  WritableRanked ranked = this->ranked();
  uint64_t next = first;
  for (const Row& row : rows) {
    ranked.Insert(RowName(next), row.element);
    next += gap;
  }
}

uint64_t WritableUnpagedList::Remove(std::string_view element, uint64_t limit, bool reverse) {
  std::vector<uint64_t> positions;
  {
    Ranked::Cursor cursor = At(reverse ? size() - 1 : 0);
    for (uint64_t i = 0; positions.size() < limit;) {
      if (cursor.value() == element) {
        MemoryBudget::Hold(kPositionBytes);
        positions.push_back(PositionOf(cursor));
      }
      if (++i == size()) break;
      if (reverse) {
        cursor.Prev();
      } else {
        cursor.Next();
      }
    }
  }
  if (positions.empty()) return 0;
  if (reverse) std::reverse(positions.begin(), positions.end());
  RemoveRows(positions);
  return positions.size();
}

void WritableUnpagedList::RemoveRows(const std::vector<uint64_t>& positions) {
  const uint64_t left = size() - positions.size();
  if (ShouldRebuild(header(), positions.size())) {
    MemoryBudget::Require(left * MemoryBudget::kElementBytes);
    return Rebuild(Copy(0, left > 0 ? size() : 0, positions));
  }
  if (!counted() && RemoveByShift(positions)) return;
  ListEnds ends = ends_;
  {
    Ranked::Cursor cursor = At(0);
    for (uint64_t position : positions) {
      if (position != PositionOf(cursor)) break;
      cursor.Next();
    }
    ends.head = PositionOf(cursor);
    cursor = At(size() - 1);
    for (auto it = positions.rbegin(); it != positions.rend(); ++it) {
      if (*it != PositionOf(cursor)) break;
      cursor.Prev();
    }
    ends.tail = PositionOf(cursor);
  }
  EraseRows(positions);
  ends_ = ends;
}

bool WritableUnpagedList::RemoveByShift(const std::vector<uint64_t>& positions) {
  const auto index_of = [this](uint64_t position) { return (position - ends_.head) / kListStep; };
  const uint64_t before = index_of(positions.back()) + 1;
  const uint64_t behind = size() - index_of(positions.front());
  const bool front = before < behind;
  const uint64_t span = std::min(before, behind);
  if (span > kMaxShift) return false;
  const uint64_t removed = positions.size();
  // The span's elements that stay move to its inner side.
  const std::vector<std::string> kept = Copy(front ? 0 : size() - span, span, positions);
  uint64_t position = front ? ends_.head + removed * kListStep : positions.front();
  for (const std::string& element : kept) {
    PutRow(position, element);
    position += kListStep;
  }
  for (uint64_t i = 0; i < removed; ++i) {
    uint64_t& end = front ? ends_.head : ends_.tail;
    DeleteRow(end);
    if (front) {
      end += kListStep;
    } else {
      end -= kListStep;
    }
  }
  return true;
}

Status UnpagedList::Check(const engine::View& view, const CollectionHeader& header,
                          std::string_view rest) {
  uint64_t elements = 0;
  ListEnds ends;
  if ((header.traits & ~kCounted) != 0 || !ParseEnds(header, rest, &ends) ||
      ends.head > ends.tail) {
    return Status::Corruption("ends that do not decode");
  }
  const std::string begin = ElementPrefix(Family::kData, header.id);
  const Ranked ranked(view, Family::kData, header.id);
  auto it = view.NewIterator(Family::kData, begin, engine::PrefixEnd(begin));
  uint64_t last = 0;
  const size_t row_bytes = ranked.RowKey(RowName(0)).size();
  for (it->Seek(begin); it->Valid(); it->Next()) {
    const std::string_view key = it->key();
    if (IsCounted(header) && !key.starts_with(ranked.RowKey({}))) break;  // the counts
    const uint64_t due = elements == 0 ? ends.head : last + kListStep;
    if (key.size() == row_bytes) last = ReadBig64(key.data() + row_bytes - sizeof last);
    if (key != ranked.RowKey(RowName(last)) || it->value().size() > header.peak_bytes ||
        (last != due && (elements == 0 || !IsCounted(header)))) {
      return Status::Corruption("a misplaced row after " + std::to_string(elements) + " others");
    }
    ++elements;
  }
  if (elements != header.count) {
    return Status::Corruption(std::to_string(elements) + " rows, and its record says " +
                              std::to_string(header.count));
  }
  if (last != ends.tail) return Status::Corruption("a last row that is not its record's");
  return IsCounted(header) ? ranked.Check(&elements) : Status::Ok();
}

}  // namespace metastore::types
