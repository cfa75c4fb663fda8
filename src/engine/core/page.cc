#include "engine/core/page.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "base/check.h"
#include "base/memory_budget.h"
#include "engine/core/page_patch.h"
#include "engine/core/txn.h"

namespace metastore::engine {
namespace {

// Pages grow by this much at a time. Doubling would waste a third of the cache. A page starts
// without spare capacity, because many are never edited.
constexpr size_t kSpareBytes = 384;
constexpr size_t kSpareEntries = 16;
constexpr size_t kMaxEditHeaderBytes = 1 + 3 * 10;

template <class T>
void EraseRange(std::vector<T>* items, size_t at, size_t count) {
  const auto first = items->begin() + static_cast<ptrdiff_t>(at);
  items->erase(first, first + static_cast<ptrdiff_t>(count));
}

template <class T>
void OpenGap(std::vector<T>* items, size_t at, size_t count) {
  if (items->size() + count > items->capacity())
    items->reserve(items->size() + count + (items->empty() ? 0 : kSpareEntries));
  items->insert(items->begin() + static_cast<ptrdiff_t>(at), count, T());
}

// A shorter prefix would cost a search more than it saves.
std::string_view Shared(std::string_view a, std::string_view b) {
  constexpr size_t kMinPrefixBytes = 3;
  const std::string_view shared(a.begin(), std::ranges::mismatch(a, b).in1);
  return shared.size() < kMinPrefixBytes ? std::string_view() : shared;
}

// `heap` holds the page's entries.
bool Patch(const Page& page, const PageEdit& edit, char* heap) {
  if (!page.leaf() || edit.index >= page.size()) return false;
  const Page::Entry entry = page[edit.index];
  const uint64_t offset = edit.amount - kFirstPatchAmount;
  if (entry.external || offset > entry.value.size() ||
      edit.data.size() > entry.value.size() - offset) {
    return false;
  }
  std::ranges::copy(edit.data, heap + (entry.value.data() - heap) + offset);
  return true;
}

}  // namespace

void PageEdit::AppendTo(std::string* out) const {
  constexpr size_t kShortDataBytes = 96;
  std::array<char, kMaxEditHeaderBytes + kShortDataBytes> bytes;
  bytes[0] = static_cast<char>(kind);
  char* end = WriteVarint(WriteVarint(WriteVarint(&bytes[1], index), amount), data.size());
  const bool is_short = data.size() <= kShortDataBytes;
  if (is_short) end = std::copy(data.begin(), data.end(), end);
  const auto size = static_cast<size_t>(end - bytes.data());
  if (!is_short && out->empty()) out->reserve(size + data.size());
  out->append(bytes.data(), size);
  if (!is_short) out->append(data);
}

bool PageEdit::TakeFrom(std::string_view* edits) {
  uint8_t byte = 0;
  if (!TakeByte(edits, &byte)) return false;
  kind = static_cast<Kind>(byte);
  return TakeVarint(edits, &index) && TakeVarint(edits, &amount) && TakeBytes(edits, &data);
}

InlineBytes Page::Entry::Encode() const {
  InlineBytes encoded;
  encoded.AppendVarint(key.size());
  encoded.AppendVarint(value.size() * 2 + (external ? 1 : 0));
  encoded.Append(key);
  encoded.Append(value);
  return encoded;
}

void Page::Entry::AppendTo(std::string* out) const {
  out->reserve(out->size() + key.size() + value.size() + 8);
  PutVarint(out, key.size());
  PutVarint(out, value.size() * 2 + (external ? 1 : 0));
  out->append(key).append(value);
}

uint64_t Page::Entry::weight() const {
  // A reference ends with the size of the value.
  const bool refers = external && value.size() >= sizeof(uint32_t);
  return kRowWeight + key.size() +
         (refers ? ReadBig32(&value[value.size() - sizeof(uint32_t)]) : value.size());
}

Page::Page(const Page& other)
    : level_(other.level_),
      prefix_size_(other.prefix_size_),
      prefix_(other.prefix_),
      bytes_(other.bytes_),
      children_(other.children_),
      rows_(other.rows_),
      weight_(other.weight_),
      allocated_(other.allocated_) {
  slots_.reserve(other.slots_.capacity());
  heap_.reserve(other.heap_.capacity());
  slots_ = other.slots_;
  heap_ = other.heap_;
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
  AppendEntries(0, size(), out);
}

std::string Page::Slice(size_t first, size_t end) const {
  std::string entries;
  AppendEntries(first, end, &entries);
  return entries;
}

// AddRows changes only children_, so the counts in a branch's heap may be stale. They end each
// entry, and are replaced here.
void Page::AppendEntries(size_t first, size_t end, std::string* out) const {
  out->reserve(out->size() + bytes_);
  for (size_t i = first; i < end; ++i) {
    out->append(Encoded(i));
    if (leaf()) continue;
    const Child& child = children_[i];
    out->resize(out->size() - (child.weight == kUnweighed ? 1 : 2) * sizeof(uint64_t));
    PutBig64(out, child.rows);
    if (child.weight != kUnweighed) PutBig64(out, child.weight);
  }
}

bool Page::Apply(const PageEdit& edit) {
  switch (edit.kind) {
    case PageEdit::kCreate:
      slots_.clear();
      heap_.clear();
      children_.clear();
      weight_ = rows_ = bytes_ = 0;
      level_ = static_cast<uint8_t>(edit.index);
      allocated_ = edit.amount;
      return Splice(0, 0, edit.data);
    case PageEdit::kSplice:
      return Splice(edit.index, edit.amount, edit.data);
    case PageEdit::kSetValue:
      if (edit.amount >= kFirstPatchAmount) return Patch(*this, edit, heap_.data());
      return SetValue(edit.index, edit.data, edit.amount != 0);
    case PageEdit::kAddRows:
      return AddRows(edit, 1);
    case PageEdit::kSubtractRows:
      return AddRows(edit, -1);
    case PageEdit::kAllocate:
      ++allocated_;
      return true;
    case PageEdit::kDelete:
      break;
  }
  return false;
}

bool Page::ApplyAll(std::string_view edits) {
  for (PageEdit edit{}; !edits.empty();) {
    if (!edit.TakeFrom(&edits) || !Apply(edit)) return false;
  }
  return true;
}

uint32_t Page::HeadOf(std::string_view key) const {
  if (key.size() >= prefix_size_ + sizeof(uint32_t)) return ReadBig32(key.data() + prefix_size_);
  uint32_t head = 0;
  for (size_t i = 0; prefix_size_ + i < key.size(); ++i)
    head |= uint32_t{static_cast<uint8_t>(key[prefix_size_ + i])} << (24 - 8 * i);
  return head;
}

void Page::SetPrefix(std::string_view prefix) {
  prefix_size_ = static_cast<uint8_t>(prefix.copy(prefix_.data(), prefix_.size()));
}

void Page::RenewHeads(bool always) {
  if (size() == 0) return;
  const size_t first = !leaf() && (*this)[0].key.empty() ? 1 : 0;
  std::string_view common = (*this)[size() - 1].key.substr(0, prefix_.size());
  for (size_t i = first; i < size() && !common.empty(); ++i)
    common = Shared(common, (*this)[i].key);
  if (!always && common == prefix()) return;
  SetPrefix(common);
  for (size_t i = 0; i < size(); ++i) slots_[i].head = HeadOf((*this)[i].key);
}

bool Page::Splice(uint64_t index, uint64_t removed, std::string_view entries) {
  if (index > size() || removed > size() - index) return false;
  size_t added = 0;
  std::string_view last_key;
  for (std::string_view rest = entries; !rest.empty(); ++added) {
    Entry entry;
    if (!entry.TakeFrom(&rest)) return false;
    last_key = entry.key;
    if (leaf()) continue;
    const size_t size = entry.value.size();
    if (entry.external || (size != kChildBytes && size != kWeighedChildBytes)) return false;
  }
  for (size_t i = index; i < index + removed; ++i) {
    bytes_ -= static_cast<uint32_t>(EntryBytes(i));
    if (!leaf()) rows_ -= ChildRows(i);
    CountWeight(i, -1);
  }
  if (bytes_ + entries.size() + kSpareBytes > UINT32_MAX) return false;
  EraseRange(&slots_, index, removed);
  if (!leaf()) EraseRange(&children_, index, removed);
  if (heap_.size() + entries.size() > heap_.capacity() || heap_.size() > bytes_ + 2 * kSpareBytes) {
    CompactHeap(entries.size());
  }
  // The prefix grows only when several entries leave, as in a split.
  if (removed > 1 && added == 0) RenewHeads(/*always=*/false);
  if (added == 0) return true;
  // A leaf is sorted, so what its outer keys share is common to all.
  const bool is_new_leaf = leaf() && size() == 0;
  if (is_new_leaf) SetPrefix(Shared(Parse(entries.data()).key, last_key));
  // In a branch, the prefix may grow with the first keys, and an empty key may move to second
  // place.
  bool keeps_prefix = leaf() || (size() > 1 && (index > 0 || removed > 0));
  OpenGap(&slots_, index, added);
  if (!leaf()) OpenGap(&children_, index, added);
  for (size_t i = index, offset = 0; i < index + added; ++i) {
    const Entry entry = Parse(entries.data() + offset);
    if (!is_new_leaf && prefix_size_ > 0 && (leaf() || i > 0 || !entry.key.empty()))
      keeps_prefix = keeps_prefix && entry.key.starts_with(prefix());
    slots_[i] = {HeadOf(entry.key), static_cast<uint32_t>(heap_.size() + offset)};
    offset = static_cast<size_t>(entry.value.data() - entries.data()) + entry.value.size();
    if (leaf()) {
      weight_ += entry.weight();
      continue;
    }
    const bool has_weight = entry.value.size() == kWeighedChildBytes;
    children_[i] = {ReadBig64(entry.value.data()), ReadBig64(&entry.value[sizeof(uint64_t)]),
                    has_weight ? ReadBig64(&entry.value[kChildBytes]) : kUnweighed};
    if (has_weight && children_[i].weight == kUnweighed) return false;
    rows_ += ChildRows(i);
    CountWeight(i, 1);
  }
  heap_.insert(heap_.end(), entries.begin(), entries.end());
  bytes_ += static_cast<uint32_t>(entries.size());
  if (!keeps_prefix) RenewHeads(/*always=*/true);
  return true;
}

void Page::CompactHeap(size_t more_bytes) {
  const size_t capacity = bytes_ + more_bytes + (heap_.empty() ? 0 : kSpareBytes);
  if (heap_.size() == bytes_) return heap_.reserve(capacity);
  std::vector<char> heap;
  heap.reserve(capacity);
  heap.resize(bytes_);
  for (size_t i = 0, offset = 0; i < size(); ++i) {
    const std::string_view entry = Encoded(i);
    std::memcpy(&heap[offset], entry.data(), entry.size());
    slots_[i].offset = static_cast<uint32_t>(offset);
    offset += entry.size();
  }
  heap_ = std::move(heap);
}

bool Page::SetValue(uint64_t index, std::string_view value, bool external) {
  if (index >= size()) return false;
  const Entry old = (*this)[index];
  if (leaf() && old.value.size() == value.size() && old.external == external) {
    weight_ += Entry{old.key, value, external}.weight() - old.weight();
    std::ranges::copy(value, heap_.data() + (old.value.data() - heap_.data()));
    return true;
  }
  return Splice(index, 1, Entry{old.key, value, external}.Encode());
}

bool Page::AddRows(const PageEdit& edit, int sign) {
  std::string_view data = edit.data;
  uint64_t weight = 0;
  if (leaf() || edit.index >= size() || (!data.empty() && !TakeVarint(&data, &weight)))
    return false;
  const auto factor = static_cast<uint64_t>(sign);
  Child& child = children_[edit.index];
  child.rows += factor * edit.amount;
  rows_ += factor * edit.amount;
  if (child.weight == kUnweighed) return true;
  child.weight += factor * weight;
  weight_ += factor * weight;
  return child.weight != kUnweighed;
}

void Page::CountWeight(size_t index, int sign) {
  const uint64_t weight = WeightAt(index);
  if (weight != kUnweighed) weight_ += static_cast<uint64_t>(sign) * weight;
}

std::optional<uint64_t> Page::WeightOf(size_t first, size_t end) const {
  uint64_t sum = 0;
  for (size_t i = first; i < end; ++i) {
    const uint64_t weight = WeightAt(i);
    if (weight == kUnweighed) return std::nullopt;
    sum += weight;
  }
  return sum;
}

// Without branches, which the processor could not predict.
size_t Page::SearchHeads(uint64_t head, size_t first) const {
  size_t at = first;
  for (size_t count = size() - first; count > 1; count -= count / 2) {
    at += slots_[at + count / 2].head < head ? count / 2 : 0;
  }
  return at + (slots_[at].head < head ? 1 : 0);
}

// Heads are in the same order as keys, so a search of the slots alone narrows the answer to the
// entries that share the key's head. Only those are read from the heap and compared in full.
size_t Page::Search(std::string_view key, size_t first, bool skip_equal) const {
  if (first == size()) return first;
  if (const int order = prefix_size_ == 0 ? 0 : key.substr(0, prefix_size_).compare(prefix()))
    return order < 0 ? first : size();
  const uint64_t head = HeadOf(key);
  size_t low = SearchHeads(head, first);
  if (low == size() || slots_[low].head != head) return low;
  const bool is_unique = low + 1 == size() || slots_[low + 1].head != head;
  for (size_t high = is_unique ? low + 1 : SearchHeads(head + 1, first); low < high;) {
    const size_t middle = (low + high) / 2;
    if ((*this)[middle].key.compare(key) < (skip_equal ? 1 : 0)) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

bool Page::HasKey(size_t index, std::string_view key) const {
  return index < size() && slots_[index].head == HeadOf(key) && (*this)[index].key == key;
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

PinnedBytes View::Pin(Family family, std::string_view key) const {
  const auto copy = std::make_shared<std::pair<std::string, std::string_view>>();
  if (!Get(family, key, &copy->first)) return nullptr;
  copy->second = copy->first;
  return {copy, &copy->second};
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
  const uint64_t weight = counts ? 8 : EntryWeight::kWriteBytes + edit.data.size();
  weight_.Add(weight);
  MemoryBudget::EditPage(weight, id.Hash(), edit.data.size(), counts);
  if (!counts) meter_.Move(edit.data.size());
  digest_.Edit(id.Hash(), edit.kind, edit.index, edit.amount, edit.data);
  return StoreEdit(id, edit);
}

}  // namespace metastore::engine
