#include "types/core/elements.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <set>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/work_watch.h"
#include "types/core/rows.h"
#include "types/core/scan_cursors.h"
#include "types/core/sorted_set_rows.h"
#include "types/legacy/unpaged.h"

namespace metastore::types {

namespace {

// Bytes before the name in a row's key.
constexpr size_t kRowHead = 8;
// As in keyspace_rows.h: the position of a scan has 53 bits.
constexpr int kCursorShift = 64 - 53;
// A cursor steps over so many rows before it seeks: a seek costs about as much.
constexpr int kStepsBeforeSeek = 8;

uint64_t HashOf(std::string_view name) { return XXH3_64bits(name.data(), name.size()); }

std::string RowBound(uint64_t hash) {
  std::string key;
  PutBig64(&key, hash);
  return key;
}

uint64_t RowHash(std::string_view row) { return ReadBig64(row.data()); }

bool IsStale(const engine::View& view, uint64_t id, std::string_view name, std::string_view score) {
  if (score.size() != kScoreBytes) return false;
  const engine::InlineBytes place = PlaceOf(name, std::bit_cast<double>(ReadBig64(score.data())));
  return !Tree(view, id, TreeKind::kScores).Get(place, nullptr);
}

bool TakeElement(std::string_view* rest, Element* element) {
  if (rest->empty()) return false;
  CHECK_MSG(TakeBytes(rest, &element->name) && TakeBytes(rest, &element->value),
            "a packed collection is damaged");
  return true;
}

uint64_t PackedBytes(std::string_view name, std::string_view value) {
  return name.size() + value.size() + 2;
}

}  // namespace

Status CheckElements(const engine::View& view, const CollectionHeader& header,
                     std::string_view rest,
                     const std::function<Status(std::string_view, std::string_view)>& check) {
  if (header.count == 0) return Status::Corruption("no elements");
  uint64_t count = 0;
  if (header.spread()) {
    if (!rest.empty()) return Status::Corruption("a record with elements that has rows, too");
    auto it = Rows(view, header).NewIterator();
    for (it->Seek({}); it->Valid(); it->Next()) {
      if (it->key().size() < kRowHead) return Status::Corruption("a row without a name");
      const std::string_view name = it->key().substr(kRowHead);
      if (HashOf(name) != RowHash(it->key())) {
        return Status::Corruption("a row that is stored under the wrong hash");
      }
      if ((header.traits & kMayHaveStale) != 0 && IsStale(view, header.id, name, it->value()))
        continue;
      ++count;
      RETURN_IF_ERROR(check(name, it->value()));
    }
  } else {
    std::set<std::string_view> names;
    for (Element element; !rest.empty(); ++count) {
      if (!TakeBytes(&rest, &element.name) || !TakeBytes(&rest, &element.value)) {
        return Status::Corruption("an element that does not decode");
      }
      if (!names.insert(element.name).second) return Status::Corruption("an element twice");
      RETURN_IF_ERROR(check(element.name, element.value));
    }
  }
  if (count == header.count) return Status::Ok();
  return Status::Corruption(std::to_string(count) + " elements, and its record says " +
                            std::to_string(header.count));
}

engine::InlineBytes ElementKey(std::string_view name) {
  const uint64_t hash = HashOf(name);
  engine::InlineBytes key;
  key.AppendBig64(hash);
  key.Append(name);
  return key;
}

std::string_view ElementName(std::string_view key) {
  CHECK_GE(key.size(), kRowHead);
  return key.substr(kRowHead);
}

void EraseIfStale(engine::Txn& txn, uint64_t collection_id, std::string_view place) {
  WritableTree members(txn, collection_id, TreeKind::kElements);
  const engine::InlineBytes key = ElementKey(MemberOf(place));
  std::string score;
  if (members.Get(key, &score) && IsStale(txn, collection_id, MemberOf(place), score))
    members.Erase(key);
}

bool Elements::HasStale() const {
  return (header_.traits & kMayHaveStale) != 0 &&
         Tree(view_, header_.id, TreeKind::kElements).size() != header_.count;
}

bool Elements::Get(std::string_view name, std::string* value) const {
  if (header_.spread()) {
    if (!HasStale()) return Rows(view_, header_).Get(ElementKey(name), value);
    std::string score;
    if (value == nullptr) value = &score;
    return Rows(view_, header_).Get(ElementKey(name), value) &&
           !IsStale(view_, header_.id, name, *value);
  }
  std::string_view rest = rest_;
  for (Element element; TakeElement(&rest, &element);) {
    if (element.name != name) continue;
    if (value != nullptr) value->assign(element.value);
    return true;
  }
  return false;
}

bool Elements::Contains(std::string_view name) const { return Get(name, nullptr); }

std::string_view Elements::ValueAt(const TreeCursor& row, const NeedsValue& needs) const {
  const bool skips =
      row.external() && needs && MaySkipValues(view_) && !needs(ElementName(row.key()));
  return skips ? row.head() : row.value();
}

void Elements::ForEach(const VisitElement& visit, const NeedsValue& needs) const {
  if (header_.paged) {
    const bool has_stale = HasStale();
    for (TreeCursor it = Tree(view_, header_.id, TreeKind::kElements).At(0); it.Valid();
         it.Next()) {
      const std::string_view name = ElementName(it.key());
      if (has_stale && IsStale(view_, header_.id, name, it.value())) continue;
      if (!visit(name, ValueAt(it, needs))) return;
    }
    return;
  }
  if (header_.unpaged()) return ForEachUnpaged(visit);
  std::string_view rest = rest_;
  for (Element element; TakeElement(&rest, &element);) {
    if (!visit(element.name, element.value)) return;
  }
}

uint64_t Elements::Scan(uint64_t cursor, const uint64_t& limit, const VisitElement& visit,
                        const NeedsValue& needs) const {
  if (!header_.spread()) {
    ForEach(visit);
    return 0;
  }
  if (cursor > UINT64_MAX >> kCursorShift) return 0;
  const ScanCursors cursors = ScanCursors::ForClients(view_);
  const auto scan = [&](auto& it, const auto& value) -> uint64_t {
    const bool has_stale = HasStale();
    uint64_t seen = 0, last = 0;
    for (it.Seek(RowBound(cursors.PositionOf(cursor) << kCursorShift)); it.Valid(); it.Next()) {
      const uint64_t place = cursors.CursorAt(RowHash(it.key()) >> kCursorShift);
      if (seen >= limit && place != last) return place;
      last = place;
      ++seen;
      if (has_stale && IsStale(view_, header_.id, ElementName(it.key()), it.value())) continue;
      if (!visit(ElementName(it.key()), value())) break;
    }
    return 0;
  };
  if (header_.paged) {
    TreeCursor it(Tree(view_, header_.id, TreeKind::kElements));
    return scan(it, [&] { return ValueAt(it, needs); });
  }
  const auto it = Rows(view_, header_).NewIterator();
  return scan(*it, [&] { return it->value(); });
}

void Elements::Pick(Random& random, const VisitElement& visit, const NeedsValue& needs) const {
  CHECK_GT(header_.count, 0u);
  if (!header_.spread()) {
    uint64_t skip = random.Uniform(header_.count);
    ForEach([&](std::string_view name, std::string_view value) {
      if (skip-- > 0) return true;
      visit(name, value);
      return false;
    });
    return;
  }
  if (header_.unpaged()) return PickUnpaged(random, visit);
  UnlessMissed([&] {
    const TreeCursor it =
        Tree(view_, header_.id, TreeKind::kElements).At(random.Uniform(header_.count));
    visit(ElementName(it.key()), ValueAt(it, needs));
  });
}

void Elements::PickDistinct(uint64_t limit, Random& random, const VisitElement& visit,
                            const NeedsValue& needs) const {
  if (limit >= header_.count) {
    ForEach(visit, needs);
    return;
  }
  if (limit == 0) return;
  if (header_.paged) {
    TreeCursor it(Tree(view_, header_.id, TreeKind::kElements));
    for (const uint64_t rank : RandomSubset(header_.count, limit, random)) {
      const auto stops = [&] {
        it.MoveTo(rank);
        return !visit(ElementName(it.key()), ValueAt(it, needs));
      };
      if (UnlessMissed(stops)) return;
    }
    return;
  }
  if (limit <= DrawsPerWalk(header_)) return PickDistinctUnpaged(limit, random, visit);
  const std::vector<uint64_t> chosen = RandomSubset(header_.count, limit, random);
  size_t next = 0;
  uint64_t place = 0;
  ForEach([&](std::string_view name, std::string_view value) {
    if (place++ != chosen[next]) return true;
    return visit(name, value) && ++next < chosen.size();
  });
}

// Hashes are spread evenly, so ordering them by their first byte leaves few to compare. Numbers
// share that byte, but are stored in order.
template <class Packed>
static void SortByPlace(std::vector<Packed>* all) {
  std::array<uint32_t, 257> starts{};
  for (const Packed& each : *all) ++starts[(each.place >> 56) + 1];
  std::partial_sum(starts.begin(), starts.end(), starts.begin());
  std::vector<Packed> sorted(all->size());
  for (const Packed& each : *all) sorted[starts[each.place >> 56]++] = each;
  const auto precedes = [](const Packed& a, const Packed& b) {
    return a.place != b.place ? a.place < b.place : a.element.name < b.element.name;
  };
  for (size_t end = 1; end < sorted.size(); ++end) {
    for (size_t i = end; i > 0 && precedes(sorted[i], sorted[i - 1]); --i)
      std::swap(sorted[i], sorted[i - 1]);
  }
  *all = std::move(sorted);
}

// In a dry run a miss ends only this cursor, so that a merge finds the misses of its other inputs.
template <class Function>
bool ElementCursor::Move(const Function& move) {
  return valid_ = UnlessMissed([&] { return move(), true; });
}

ElementCursor::ElementCursor(const Elements& elements, PlaceOf place_of) {
  if (elements.header_.spread()) {
    CHECK_MSG(place_of == nullptr, "rows lie in the order of hashes");
    constexpr uint64_t kIteratorBytes = 8 << 10;
    MemoryBudget::Hold(kIteratorBytes + elements.header_.peak_bytes);
    id_ = elements.header_.id;
    if (elements.HasStale()) stale_in_ = &elements.view_;
    rows_ = Rows(elements.view_, elements.header_).NewIterator();
    if (!Move([this] { rows_->Seek({}); })) return;
  } else {
    MemoryBudget::Hold(elements.header_.count * MemoryBudget::kElementBytes);
    packed_.reserve(elements.header_.count);
    std::string_view rest = elements.rest_;
    for (Element element; TakeElement(&rest, &element);) {
      packed_.push_back(
          {place_of != nullptr ? place_of(element.name) : HashOf(element.name), element});
    }
    SortByPlace(&packed_);
  }
  Load();
}

void ElementCursor::Load() {
  if (rows_ == nullptr) {
    valid_ = next_packed_ < packed_.size();
    if (!valid_) return;
    place_ = packed_[next_packed_].place;
    element_ = packed_[next_packed_].element;
    return;
  }
  while (stale_in_ != nullptr && rows_->Valid() &&
         IsStale(*stale_in_, id_, ElementName(rows_->key()), rows_->value())) {
    rows_->Next();
  }
  valid_ = rows_->Valid();
  if (!valid_) return;
  place_ = RowHash(rows_->key());
  element_ = {ElementName(rows_->key()), rows_->value()};
}

void ElementCursor::Next() {
  CHECK(valid_);
  // A merge of many collections moves millions of times between two reads.
  WorkWatch::Add(2 * WorkWatch::kStepWeight);
  if (rows_ == nullptr) {
    ++next_packed_;
  } else if (!Move([this] { rows_->Next(); })) {
    return;
  }
  Load();
}

void ElementCursor::SkipTo(const ElementCursor& other) {
  for (int steps = 0; valid_ && *this < other; ++steps) {
    if (rows_ == nullptr || steps < kStepsBeforeSeek) {
      Next();
    } else if (Move([&] { rows_->Seek(RowBound(other.place_).append(other.name())); })) {
      Load();
    }
  }
}

WritableElements::WritableElements(WritableCollection&& collection)
    : collection_(std::move(collection)) {
  if (collection_.header().spread()) return;
  std::string_view rest = collection_.rest();
  packed_.reserve(collection_.header().count + 1);
  for (Element element; TakeElement(&rest, &element);) {
    packed_bytes_ += PackedBytes(element.name, element.value);
    packed_.push_back(element);
  }
  CHECK_EQ(packed_.size(), collection_.header().count);
}

size_t WritableElements::FindPacked(std::string_view name) const {
  for (size_t i = 0; i < packed_.size(); ++i) {
    if (packed_[i].name == name) return i;
  }
  return packed_.size();
}

bool WritableElements::Get(std::string_view name, std::string* value) const {
  const CollectionHeader& header = collection_.header();
  if (header.spread()) {
    return Elements(collection_.txn(), header, {}).Get(name, value);
  }
  const size_t i = FindPacked(name);
  if (i == packed_.size()) return false;
  if (value != nullptr) value->assign(packed_[i].value);
  return true;
}

bool WritableElements::Contains(std::string_view name) const { return Get(name, nullptr); }

bool WritableElements::PutInTree(std::string_view name, std::string_view value) {
  const CollectionHeader& header = collection_.header();
  const bool has_head = head_bytes_ != nullptr && value.size() > kMaxInlineValueBytes;
  return WritableTree(collection_.txn(), header.id, TreeKind::kElements)
      .Put(ElementKey(name), value, has_head ? head_bytes_(header, value) : 0);
}

void WritableElements::PutNewRow(std::string_view name, std::string_view value) {
  if (collection_.header().paged) {
    PutInTree(name, value);
  } else {
    WritableRows(collection_.txn(), collection_.header()).Put(ElementKey(name), value);
  }
}

bool WritableElements::Put(std::string_view name, std::string_view value) {
  CollectionHeader& header = collection_.header();
  if (header.spread()) {
    const bool is_new =
        header.paged ? PutInTree(name, value)
                     : WritableRows(collection_.txn(), header).Upsert(ElementKey(name), value);
    if (is_new) ++header.count;
    header.Grew(std::max(name.size(), value.size()));
    return is_new;
  }
  const size_t i = FindPacked(name);
  if (i == packed_.size()) {
    Insert(i, name, value);
    return true;
  }
  packed_bytes_ += value.size();
  packed_bytes_ -= packed_[i].value.size();
  packed_[i].value = value;
  header.Grew(std::max(name.size(), value.size()));
  SpreadIfLarge();
  return false;
}

void WritableElements::Insert(size_t position, std::string_view name, std::string_view value) {
  CollectionHeader& header = collection_.header();
  if (header.spread()) {
    PutNewRow(name, value);
  } else {
    packed_.insert(packed_.begin() + static_cast<ptrdiff_t>(position), {name, value});
    packed_bytes_ += PackedBytes(name, value);
  }
  ++header.count;
  header.Grew(std::max(name.size(), value.size()));
  SpreadIfLarge();
}

bool WritableElements::Erase(std::string_view name) {
  CollectionHeader& header = collection_.header();
  if (header.spread()) {
    if (!WritableRows(collection_.txn(), header).Erase(ElementKey(name))) return false;
    ++erased_;
  } else {
    const size_t i = FindPacked(name);
    if (i == packed_.size()) return false;
    packed_bytes_ -= PackedBytes(packed_[i].name, packed_[i].value);
    packed_.erase(packed_.begin() + static_cast<ptrdiff_t>(i));
  }
  --header.count;
  return true;
}

bool WritableElements::WouldSpread(std::string_view name, std::string_view value) const {
  const uint64_t bytes = packed_bytes_ + PackedBytes(name, value);
  if (packed_.size() < kMaxPackedElements && bytes <= kMaxPackedBytes) return false;
  const size_t i = FindPacked(name);
  return i == packed_.size() || bytes - PackedBytes(name, packed_[i].value) > kMaxPackedBytes;
}

void WritableElements::SpreadIfLarge() {
  CollectionHeader& header = collection_.header();
  if (header.spread()) return;
  if (packed_.size() <= kMaxPackedElements && packed_bytes_ <= kMaxPackedBytes) return;
  collection_.Spread();
  for (const Element& element : packed_) PutNewRow(element.name, element.value);
  packed_.clear();
}

void WritableElements::Clear() {
  collection_.header().id = 0;
  collection_.header().paged = false;
  collection_.header().traits &= ~kMayHaveStale;
  collection_.header().count = 0;
  packed_.clear();
  packed_bytes_ = 0;
}

void WritableElements::Save(std::optional<int64_t> field_deadline_ms,
                            std::string_view spread_rest) {
  if (collection_.header().spread()) {
    collection_.Save(spread_rest, field_deadline_ms);
    return;
  }
  std::string rest;
  rest.reserve(packed_bytes_ + 8);
  for (const Element& element : packed_) {
    PutBytes(&rest, element.name);
    PutBytes(&rest, element.value);
  }
  collection_.Save(rest, field_deadline_ms);
}

}  // namespace metastore::types
