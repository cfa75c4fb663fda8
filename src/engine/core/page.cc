#include "engine/core/page.h"

#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "base/memory_budget.h"
#include "engine/core/txn.h"

namespace metastore::engine {
namespace {

// Pages grow by this much at a time. Doubling would waste a third of the cache.
constexpr size_t kSpareBytes = 256;
constexpr size_t kSpareEntries = 16;
constexpr size_t kCacheLineBytes = 64;
constexpr size_t kMaxPrefetchBytes = 2048;

// Replaces `removed` items at `at` with space for `added`.
template <class T>
void Resize(std::vector<T>* items, size_t at, size_t removed, size_t added, size_t spare) {
  if (added == removed) return;
  const size_t size = items->size() - removed + added;
  if (size > items->capacity()) items->reserve(size + spare);
  const auto place = items->begin() + static_cast<ptrdiff_t>(at);
  if (added > removed) {
    items->insert(place, added - removed, T());
  } else {
    items->erase(place, place + static_cast<ptrdiff_t>(removed - added));
    if (removed - added > 2 * spare) items->shrink_to_fit();
  }
}

// Most keys differ in their first eight bytes, and most separators are shorter.
bool Less(std::string_view a, std::string_view b) {
  const size_t common = std::min(a.size(), b.size());
  if (common >= sizeof(uint64_t)) {
    const uint64_t x = ReadBig64(a.data()), y = ReadBig64(b.data());
    return x != y ? x < y : a < b;
  }
  for (size_t i = 0; i < common; ++i) {
    if (a[i] != b[i]) return static_cast<uint8_t>(a[i]) < static_cast<uint8_t>(b[i]);
  }
  return a.size() < b.size();
}

}  // namespace

std::string PageId::Key() const {
  std::string key;
  PutBig64(&key, collection);
  PutBig64(&key, number);
  return key;
}

void PageEdit::AppendTo(std::string* out) const {
  out->push_back(static_cast<char>(kind));
  PutVarint(out, index);
  PutVarint(out, amount);
  PutVarint(out, data.size());
  if (!data.empty()) out->append(data);
}

void Page::Entry::AppendTo(std::string* out) const {
  out->reserve(out->size() + key.size() + value.size() + 8);
  PutVarint(out, key.size());
  PutVarint(out, value.size() * 2 + (external ? 1 : 0));
  out->append(key).append(value);
}

Page::Page(const Page& other)
    : rows_(other.rows_), allocated_(other.allocated_), level_(other.level_) {
  bytes_.reserve(other.bytes() + kSpareBytes / 2);
  ends_.reserve(other.size() + kSpareEntries / 2);
  bytes_ = other.bytes_;
  ends_ = other.ends_;
}

bool Page::Decode(std::string_view encoded) {
  uint8_t level = 0;
  uint64_t allocated = 0;
  return TakeByte(&encoded, &level) && TakeVarint(&encoded, &allocated) &&
         Apply({PageEdit::kCreate, level, allocated, encoded});
}

void Page::AppendTo(std::string* out) const {
  out->push_back(static_cast<char>(level_));
  PutVarint(out, allocated_);
  out->append(Slice(0, size()));
}

bool Page::Apply(const PageEdit& edit) {
  switch (edit.kind) {
    case PageEdit::kCreate:
      bytes_.clear();
      ends_.clear();
      rows_ = 0;
      level_ = static_cast<uint8_t>(edit.index);
      allocated_ = edit.amount;
      return Splice(0, 0, edit.data);
    case PageEdit::kSplice:
      return Splice(edit.index, edit.amount, edit.data);
    case PageEdit::kSetValue:
      return SetValue(edit.index, edit.data, edit.amount != 0);
    case PageEdit::kAddRows:
      return AddRows(edit.index, edit.amount);
    case PageEdit::kSubtractRows:
      return AddRows(edit.index, -edit.amount);
    case PageEdit::kAllocate:
      ++allocated_;
      return true;
    case PageEdit::kDelete:
      break;
  }
  return false;
}

bool Page::ApplyAll(std::string_view edits) {
  for (uint8_t kind = 0; TakeByte(&edits, &kind);) {
    PageEdit edit{static_cast<PageEdit::Kind>(kind)};
    if (!TakeVarint(&edits, &edit.index) || !TakeVarint(&edits, &edit.amount) ||
        !TakeBytes(&edits, &edit.data) || !Apply(edit)) {
      return false;
    }
  }
  return true;
}

bool Page::Splice(uint64_t index, uint64_t removed, std::string_view entries) {
  if (index > size() || removed > size() - index) return false;
  size_t added = 0;
  for (std::string_view rest = entries; !rest.empty(); ++added) {
    uint64_t key_size = 0, tagged = 0;
    if (!TakeVarint(&rest, &key_size) || !TakeVarint(&rest, &tagged) || key_size > rest.size() ||
        tagged / 2 > rest.size() - key_size || (!leaf() && tagged != 2 * kChildBytes)) {
      return false;
    }
    rest.remove_prefix(key_size + tagged / 2);
  }
  const size_t begin = Begin(index);
  const size_t removed_bytes = Begin(index + removed) - begin;
  if (bytes() - removed_bytes + entries.size() > UINT32_MAX) return false;
  for (size_t i = 0; !leaf() && i < removed; ++i) rows_ -= ChildRows(index + i);
  Resize(&bytes_, begin, removed_bytes, entries.size(), kSpareBytes);
  Resize(&ends_, index, removed, added, kSpareEntries);
  std::ranges::copy(entries, bytes_.data() + begin);
  for (size_t i = index; i < index + added; ++i) {
    const std::string_view value = (*this)[i].value;
    ends_[i] = static_cast<uint32_t>(value.data() + value.size() - bytes_.data());
    if (!leaf()) rows_ += ChildRows(i);
  }
  const auto shift = static_cast<uint32_t>(entries.size() - removed_bytes);
  uint32_t* end = ends_.data() + index + added;
  uint32_t* const last = ends_.data() + size();
  // A fixed trip count lets the compiler vectorize at -O2.
  for (; last - end >= 8; end += 8) {
    for (int i = 0; i < 8; ++i) end[i] += shift;
  }
  for (; end != last; ++end) *end += shift;
  return true;
}

bool Page::SetValue(uint64_t index, std::string_view value, bool external) {
  if (index >= size()) return false;
  const Entry old = (*this)[index];
  if (leaf() && old.value.size() == value.size() && old.external == external) {
    std::ranges::copy(value, bytes_.data() + ends_[index] - value.size());
    return true;
  }
  std::string entry;
  Entry{old.key, value, external}.AppendTo(&entry);
  return Splice(index, 1, entry);
}

bool Page::AddRows(uint64_t index, uint64_t wrapping_amount) {
  if (leaf() || index >= size()) return false;
  const uint64_t stored = __builtin_bswap64(ChildRows(index) + wrapping_amount);
  std::memcpy(bytes_.data() + ends_[index] - sizeof stored, &stored, sizeof stored);
  rows_ += wrapping_amount;
  return true;
}

size_t Page::LowerBound(std::string_view key) const {
  // Leaves are rarely in the CPU's cache. This overlaps the misses that the search would serialize.
  __builtin_prefetch(ends_.data() + size() / 2);
  for (size_t at = 0; at < std::min(bytes(), kMaxPrefetchBytes); at += kCacheLineBytes) {
    __builtin_prefetch(bytes_.data() + at);
  }
  size_t low = 0;
  for (size_t high = size(); low < high;) {
    const size_t middle = (low + high) / 2;
    if (Less((*this)[middle].key, key)) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

size_t Page::ChildFor(std::string_view key) const {
  size_t low = 1;
  for (size_t high = size(); low < high;) {
    const size_t middle = (low + high) / 2;
    if (Less(key, (*this)[middle].key)) {
      high = middle;
    } else {
      low = middle + 1;
    }
  }
  return low - 1;
}

uint64_t Page::RowsBefore(size_t index) const {
  if (leaf()) return index;
  uint64_t sum = 0;
  if (index <= size() / 2) {
    for (size_t i = 0; i < index; ++i) sum += ChildRows(i);
    return sum;
  }
  for (size_t i = index; i < size(); ++i) sum += ChildRows(i);
  return rows_ - sum;
}

size_t Page::ChildAt(uint64_t* rank) const {
  CHECK_LE(*rank, rows_);
  const uint64_t wanted = *rank;
  size_t index = 0;
  uint64_t before = 0;
  if (wanted < rows_ / 2) {
    while (before + ChildRows(index) <= wanted) before += ChildRows(index++);
  } else {
    index = size() - 1;
    for (before = rows_ - ChildRows(index); before > wanted;) before -= ChildRows(--index);
  }
  *rank = wanted - before;
  return index;
}

PageRef View::GetPage(const PageId& id) const {
  std::string encoded;
  if (!Get(Family::kData, id.Key(), &encoded)) return nullptr;
  auto page = std::make_shared<Page>();
  return page->Decode(encoded) ? page : nullptr;
}

size_t Txn::EditPage(const PageId& id, const PageEdit& edit) {
  // Branches are few, so a change of a count rarely adds a page to the commit.
  const bool counts = edit.kind == PageEdit::kAddRows || edit.kind == PageEdit::kSubtractRows;
  const uint64_t weight_before = weight_.bytes();
  weight_.Add(counts ? 8 : EntryWeight::kWriteBytes + edit.data.size());
  MemoryBudget::Write(weight_before, weight_.bytes());
  if (!counts) meter_.Move(edit.data.size());
  digest_.Edit(id.Hash(), edit.kind, edit.index, edit.amount, edit.data);
  return StoreEdit(id, edit);
}

}  // namespace metastore::engine
