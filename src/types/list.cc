#include "types/list.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "types/legacy/unpaged_list.h"
#include "types/tree/list_tree.h"

namespace metastore::types {

namespace {

constexpr uint8_t kFiltered = 0x04;

bool IsFiltered(const CollectionHeader& header) { return (header.traits & kFiltered) != 0; }

std::string_view TakeElement(std::string_view* rest) {
  std::string_view element;
  CHECK_MSG(TakeBytes(rest, &element), "a packed list is damaged");
  return element;
}

// The elements follow `free_slots` empty ones, and there is capacity for as many more.
std::vector<std::string_view> Unpack(const CollectionHeader& header, std::string_view rest,
                                     size_t free_slots = 0) {
  CHECK_LE(header.count, rest.size());
  std::vector<std::string_view> slots;
  slots.reserve(header.count + 2 * free_slots);
  slots.resize(free_slots);
  while (!rest.empty()) slots.push_back(TakeElement(&rest));
  CHECK_EQ(slots.size() - free_slots, header.count);
  return slots;
}

void Walk(std::span<const std::string_view> elements, uint64_t start, uint64_t limit, bool reverse,
          const VisitListElement& visit) {
  for (uint64_t i = start; limit > 0 && i < elements.size(); reverse ? --i : ++i, --limit) {
    if (!visit(elements[i])) return;
  }
}

void SearchPacked(std::span<const std::string_view> elements, std::string_view element,
                  uint64_t start, uint64_t limit, bool reverse, const VisitListIndex& visit) {
  for (uint64_t i = start; limit > 0 && i < elements.size(); reverse ? --i : ++i, --limit) {
    if (elements[i] == element && !visit(i)) return;
  }
}

// A WritableListTree that keeps the traits of its record up to date.
class WritablePagedList : public WritableListTree {
 public:
  WritablePagedList(engine::Txn& txn, CollectionHeader* header)
      : WritableListTree(txn, header->id, header->count, IsFiltered(*header)), header_(header) {
    if (!has_filters()) header_->traits = 0;
  }

  void Fill(uint64_t index, std::string_view element) { Insert(index, element); }
  uint64_t Remove(std::string_view element, uint64_t limit, bool reverse) {
    const uint64_t removed = WritableListTree::Remove(element, limit, reverse);
    if (has_filters()) header_->traits |= kFiltered;
    return removed;
  }

 private:
  CollectionHeader* header_;
};

// The rows of a spread list, for reading.
struct ListRows {
  const engine::View& view;
  const CollectionHeader& header;
  const ListEnds ends;

  template <class Read>
  void With(Read read) const {
    if (header.unpaged()) return read(UnpagedList(view, header, ends));
    read(ListTree(view, header.id, header.count, IsFiltered(header)));
  }

  bool At(uint64_t index, std::string* element) const {
    if (index >= header.count) return false;
    With([&](const auto& rows) { rows.Get(index, element); });
    return true;
  }

  template <class VisitCursor>
  void WalkRows(uint64_t start, uint64_t limit, bool reverse, VisitCursor visit) const {
    if (start >= header.count || limit == 0) return;
    limit = std::min(limit, reverse ? start + 1 : header.count - start);
    With([&](const auto& rows) {
      for (auto cursor = rows.At(start);; rows.Step(&cursor, reverse)) {
        CHECK_MSG(cursor.Valid(), "a row of a list is missing");
        if (!visit(cursor) || --limit == 0) return;
      }
    });
  }

  void ForEach(uint64_t start, uint64_t limit, bool reverse, const VisitListElement& visit) const {
    WalkRows(start, limit, reverse, [&](const auto& row) { return visit(row.value()); });
  }

  void Search(std::string_view element, uint64_t start, uint64_t limit, bool reverse,
              const VisitListIndex& visit) const {
    const bool may_skip = MaySkipValues(view);
    uint64_t next = start;
    WalkRows(start, limit, reverse, [&](const auto& row) {
      const uint64_t index = reverse ? next-- : next++;
      // The row of an unpaged list has been read already.
      if constexpr (requires { row.value_size(); }) {
        if (may_skip && row.value_size() != element.size()) return true;
      }
      return row.value() != element || visit(index);
    });
  }
};

}  // namespace

Result<List> List::Find(const engine::View& view, int db, std::string_view key) {
  Result<Record> record = FindCollection(view, db, key, Type::kList);
  if (!record.ok()) return record.status();
  return List(view, std::move(*record));
}

bool List::At(uint64_t index, std::string* element) const {
  if (header_.spread())
    return ListRows{*view_, header_, ListEnds::Of(header_, rest())}.At(index, element);
  if (index >= header_.count) return false;
  std::string_view rest = this->rest();
  for (; index > 0; --index) TakeElement(&rest);
  element->assign(TakeElement(&rest));
  return true;
}

void List::ForEach(uint64_t start, uint64_t limit, bool reverse,
                   const VisitListElement& visit) const {
  if (header_.spread()) {
    ListRows{*view_, header_, ListEnds::Of(header_, rest())}.ForEach(start, limit, reverse, visit);
  } else {
    Walk(Unpack(header_, rest()), start, limit, reverse, visit);
  }
}

void List::Search(std::string_view element, uint64_t start, uint64_t limit, bool reverse,
                  const VisitListIndex& visit) const {
  if (header_.spread()) {
    ListRows{*view_, header_, ListEnds::Of(header_, rest())}.Search(element, start, limit, reverse,
                                                                    visit);
  } else {
    SearchPacked(Unpack(header_, rest()), element, start, limit, reverse, visit);
  }
}

std::string_view ListEncoding(const CollectionHeader& header, const EncodingLimits& limits) {
  const int64_t limit = limits.list_max_listpack_size;
  bool compact;
  if (limit >= 0) {
    compact = header.count <= static_cast<uint64_t>(std::max<int64_t>(limit, 1));
  } else {
    constexpr uint64_t kHeadBytes = 2;  // of most elements in a listpack
    const uint64_t most_bytes = uint64_t{2048} << std::min<int64_t>(-limit, 5);
    compact = !header.spread() || header.count <= most_bytes / (header.peak_bytes + kHeadBytes);
  }
  return compact ? "listpack" : "quicklist";
}

WritableList::WritableList(WritableCollection&& collection)
    : collection_(std::move(collection)), ends_(ListEnds::Of(header(), collection_.rest())) {
  if (spread()) return;
  first_ = 1;
  slots_ = Unpack(header(), collection_.rest(), first_);
}

Result<WritableList> WritableList::Open(engine::Txn& txn, int db, std::string_view key) {
  Result<WritableCollection> opened = WritableCollection::Open(txn, db, key, Type::kList);
  if (!opened.ok()) return opened.status();
  return WritableList(std::move(*opened));
}

template <class Edit>
auto WritableList::EditRows(Edit edit) {
  if (header().unpaged()) return edit(WritableUnpagedList(collection_, ends_, slots_, owned_));
  return edit(WritablePagedList(txn(), &header()));
}

bool WritableList::At(uint64_t index, std::string* element) const {
  if (spread()) return ListRows{txn(), header(), ends_}.At(index, element);
  if (index >= packed().size()) return false;
  element->assign(packed()[index]);
  return true;
}

void WritableList::ForEach(uint64_t start, uint64_t limit, bool reverse,
                           const VisitListElement& visit) const {
  if (spread()) {
    ListRows{txn(), header(), ends_}.ForEach(start, limit, reverse, visit);
  } else {
    Walk(packed(), start, limit, reverse, visit);
  }
}

std::optional<uint64_t> WritableList::IndexOf(std::string_view element) const {
  std::optional<uint64_t> first;
  const VisitListIndex found = [&](uint64_t index) {
    first = index;
    return false;
  };
  if (spread()) {
    ListRows{txn(), header(), ends_}.Search(element, 0, size(), false, found);
  } else {
    SearchPacked(packed(), element, 0, size(), false, found);
  }
  return first;
}

std::string WritableList::Pop(bool front) {
  std::string element;
  if (spread()) {
    element = EditRows([&](auto&& rows) { return rows.Pop(front); });
    --header().count;
  } else {
    CHECK(At(front ? 0 : size() - 1, &element));
    Trim(front ? 1 : 0, size() - 1);
  }
  return element;
}

void WritableList::Trim(uint64_t start, uint64_t count) {
  CHECK_LE(count, size());
  CHECK_LE(start, size() - count);
  if (count == size()) return;
  if (spread()) {
    EditRows([&](auto&& rows) { rows.Trim(start, count); });
  } else {
    first_ += start;
    slots_.resize(first_ + count);
  }
  header().count = count;
}

void WritableList::Set(uint64_t index, std::string_view element) {
  CHECK_LT(index, size());
  header().Grew(element.size());
  if (spread()) {
    EditRows([&](auto&& rows) { rows.Set(index, element); });
  } else {
    slots_[first_ + index] = element;
  }
}

void WritableList::Insert(uint64_t index, std::string_view element) {
  CHECK_LE(index, size());
  if (spread()) {
    EditRows([&](auto&& rows) { rows.Insert(index, element); });
  } else if (index > 0) {
    slots_.insert(slots_.begin() + static_cast<ptrdiff_t>(first_ + index), element);
  } else {
    if (first_ == 0) {
      first_ = slots_.size() + 1;
      slots_.insert(slots_.begin(), first_, std::string_view());
    }
    slots_[--first_] = element;
  }
  ++header().count;
  header().Grew(element.size());
}

uint64_t WritableList::Remove(std::string_view element, uint64_t limit, bool reverse) {
  if (spread()) {
    const uint64_t removed =
        EditRows([&](auto&& rows) { return rows.Remove(element, limit, reverse); });
    header().count -= removed;
    return removed;
  }
  std::vector<uint64_t> indexes;
  const uint64_t count = size();
  for (uint64_t i = 0; i < count && indexes.size() < limit; ++i) {
    const uint64_t index = reverse ? count - 1 - i : i;
    if (packed()[index] == element) indexes.push_back(index);
  }
  if (!reverse) std::reverse(indexes.begin(), indexes.end());
  for (uint64_t index : indexes) {
    slots_.erase(slots_.begin() + static_cast<ptrdiff_t>(first_ + index));
  }
  header().count -= indexes.size();
  return indexes.size();
}

void WritableList::Save() {
  std::string rest;
  uint64_t bytes = 0;
  for (std::string_view element : packed()) bytes += element.size() + 2;
  if (packed().size() > kMaxPackedElements || bytes > kMaxPackedBytes) {
    collection_.Spread();
    uint64_t rank = 0;
    auto owned = owned_.begin();
    for (std::string_view element : packed()) {
      EditRows([&](auto&& rows) { rows.Fill(rank++, element); });
      // The elements of a rebuilt list are freed one by one, so that it is not held twice.
      if (owned != owned_.end() && owned->data() == element.data()) std::string().swap(*owned++);
    }
    slots_.clear();
    first_ = 0;
  }
  ends_.AppendTo(header(), &rest);
  if (!spread()) rest.reserve(bytes);
  for (std::string_view element : packed()) PutBytes(&rest, element);
  collection_.Save(rest);
}

Status CheckList(const engine::View& view, const CollectionHeader& header, std::string_view rest) {
  if (header.count == 0) return Status::Corruption("no elements");
  if (header.unpaged()) return UnpagedList::Check(view, header, rest);
  if (header.paged) {
    if ((header.traits & ~kFiltered) != 0 || !rest.empty()) {
      return Status::Corruption("a record that does not decode");
    }
    return ListTree::Check(view, header.id, header.count, IsFiltered(header));
  }
  uint64_t elements = 0;
  for (std::string_view element; !rest.empty(); ++elements) {
    if (!TakeBytes(&rest, &element) || element.size() > header.peak_bytes) {
      return Status::Corruption("an element that does not decode");
    }
  }
  if (header.traits == 0 && elements == header.count) return Status::Ok();
  return Status::Corruption(std::to_string(elements) + " elements, and its record says " +
                            std::to_string(header.count));
}

}  // namespace metastore::types
