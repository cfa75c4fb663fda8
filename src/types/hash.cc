#include "types/hash.h"

#include <xxhash.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/format.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "types/core/expiry_counts.h"
#include "types/core/rows.h"

namespace metastore::types {

namespace {

// A bit of CollectionHeader::traits: a field had a deadline at some time.
constexpr uint8_t kHadDeadlines = 0x02;
// Another: the elements are numbered. Implies a paged hash.
constexpr uint8_t kNumbered = 0x04;

// A walk over the fields reads about as many rows as this share of them costs to draw.
constexpr uint64_t kDrawShare = 16;

bool IsNumbered(const CollectionHeader& header) { return (header.traits & kNumbered) != 0; }

bool MayKeepOrder(const CollectionHeader& header) {
  return header.peak_count <= kMaxOrderedFields && header.peak_bytes <= kMaxOrderedFieldBytes;
}

// What precedes a field's value.
struct FieldHead {
  uint64_t number = 0;
  std::optional<int64_t> deadline_ms;
};

bool ParseHead(const CollectionHeader& header, std::string_view* value, FieldHead* head) {
  uint64_t word = 0;
  if (!TakeVarint(value, &word)) return false;
  if (IsNumbered(header)) {
    head->number = word / 2;
    if (word % 2 == 0) return true;
    if (!TakeVarint(value, &word)) return false;
  }
  if (word != 0) head->deadline_ms = static_cast<int64_t>(word);
  return word <= INT64_MAX;
}

FieldHead TakeHead(const CollectionHeader& header, std::string_view* value) {
  FieldHead head;
  CHECK_MSG(ParseHead(header, value, &head), "a hash's field is damaged");
  return head;
}

std::optional<int64_t> TakeDeadline(const CollectionHeader& header, std::string_view* value) {
  return TakeHead(header, value).deadline_ms;
}

// The rest of a spread hash's record.
bool TakeCounter(std::string_view* rest, uint64_t* counter) {
  return rest->empty() || (TakeVarint(rest, counter) && *counter != 0);
}

uint64_t Sum(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

size_t HeadBytes(const CollectionHeader& header, std::string_view value) {
  std::string_view rest = value;
  TakeHead(header, &rest);
  return value.size() - rest.size();
}

// Removes the head from a whole stored value.
FieldInfo StripHead(const CollectionHeader& header, std::string* stored) {
  std::string_view rest = *stored;
  const std::optional<int64_t> deadline_ms = TakeDeadline(header, &rest);
  stored->erase(0, stored->size() - rest.size());
  return {.exists = true, .deadline_ms = deadline_ms, .value_bytes = stored->size()};
}

FieldInfo FindInTree(const engine::View& view, const CollectionHeader& header, bool has_deadlines,
                     std::string_view field, std::string* value) {
  const Tree tree(view, header.id, TreeKind::kElements);
  engine::Page::Entry entry;
  const engine::PageRef leaf = tree.FindEntry(ElementKey(field), &entry);
  if (leaf == nullptr) return {};
  if (!entry.external) {
    const std::optional<int64_t> deadline_ms = TakeDeadline(header, &entry.value);
    if (value != nullptr) value->assign(entry.value);
    return {.exists = true, .deadline_ms = deadline_ms, .value_bytes = entry.value.size()};
  }
  ExternalValue external = ExternalValue::Decode(entry.value);
  if (!external.head.empty()) {
    if (value != nullptr) tree.ReadTail(external, value);
    const uint64_t value_bytes = external.size - external.head.size();
    return {.exists = true,
            .has_head = true,
            .deadline_ms = TakeDeadline(header, &external.head),
            .value_bytes = value_bytes};
  }
  // A value of this size has the number 0, so without a deadline one byte precedes it.
  static_assert(kMaxOrderedFieldBytes <= kMaxInlineValueBytes / 2);
  if (value == nullptr && !has_deadlines && MaySkipValues(view)) {
    return {.exists = true, .deadline_ms = std::nullopt, .value_bytes = external.size - 1};
  }
  std::string unwanted;
  if (value == nullptr) value = &unwanted;
  tree.ReadTail(external, value);
  return StripHead(header, value);
}

// For Elements and WritableElements. `value` may be null.
template <class Fields>
FieldInfo FindIn(const Fields& fields, const engine::View& view, const CollectionHeader& header,
                 bool has_deadlines, std::string_view field, std::string* value) {
  FieldInfo found;
  if (header.paged) {
    found = FindInTree(view, header, has_deadlines, field, value);
  } else {
    std::string unwanted;
    if (value == nullptr) value = &unwanted;
    if (fields.Get(field, value)) found = StripHead(header, value);
  }
  found.live = found.exists && !view.Expired(found.deadline_ms);
  return found;
}

std::string DueRow(int64_t deadline_ms, std::string_view field) {
  std::string key;
  PutBig64(&key, static_cast<uint64_t>(deadline_ms));
  return key.append(field);
}

// At the first one that is not below the deadline. Where the first of all is known to lie, deleted
// rows before it need not be stepped over.
std::unique_ptr<engine::Iterator> DueRows(const engine::View& view, const CollectionHeader& header,
                                          int64_t from_deadline_ms) {
  auto it = Rows(view, header, TreeKind::kDeadlines).NewIterator();
  it->Seek(DueRow(from_deadline_ms, {}));
  return it;
}

constexpr size_t kDueRowHead = 8;

int64_t DueTime(std::string_view row) {
  CHECK_GE(row.size(), kDueRowHead);
  return static_cast<int64_t>(ReadBig64(row.data()));
}

}  // namespace

Hash::Hash(const engine::View& view, Record record, const EncodingLimits& limits)
    : FoundCollection(view, std::move(record)) {
  sorts_ =
      IsNumbered(header_) && MayKeepOrder(header_) && HashEncoding(header_, limits) != "hashtable";
}

Result<Hash> Hash::Find(const engine::View& view, int db, std::string_view key,
                        const EncodingLimits& limits) {
  Result<Record> record = FindCollection(view, db, key, Type::kHash);
  if (!record.ok()) return record.status();
  return Hash(view, std::move(*record), limits);
}

FieldInfo Hash::FindField(std::string_view field, std::string* value) const {
  const bool has_deadlines = record_.header().field_deadline_ms.has_value();
  return FindIn(elements(), *view_, header_, has_deadlines, field, value);
}

bool Hash::Get(std::string_view field, std::string* value) const {
  return FindField(field, value).live;
}

bool Hash::GetDeadline(std::string_view field, std::optional<int64_t>* deadline_ms) const {
  const FieldInfo found = FindField(field, nullptr);
  *deadline_ms = found.deadline_ms;
  return found.live;
}

std::optional<uint64_t> Hash::ValueSize(std::string_view field) const {
  const FieldInfo found = FindField(field, nullptr);
  return found.live ? std::optional(found.value_bytes) : std::nullopt;
}

bool Hash::TakeLive(std::string_view field, std::string_view* value) const {
  if (!value->empty()) return !view_->Expired(TakeDeadline(header_, value));
  // The walk has skipped an external value that has no head.
  return record_.header().field_deadline_ms.value_or(INT64_MAX) > view_->now_ms() ||
         FindField(field, nullptr).live;
}

VisitElement Hash::Live(const VisitElement& visit) const {
  return [this, &visit](std::string_view field, std::string_view value) {
    return !TakeLive(field, &value) || visit(field, value);
  };
}

void Hash::ForEach(const VisitElement& visit, const NeedsValue& needs) const {
  if (sorts_) return ForEachInOrder(visit);
  elements().ForEach(Live(visit), needs);
}

void Hash::ForEachInOrder(const VisitElement& visit) const {
  struct Copy {
    uint64_t number;
    size_t offset, field_bytes, value_bytes;
  };
  std::vector<Copy> copies;
  copies.reserve(header_.count);
  std::string bytes;
  bytes.reserve(2 * header_.count * header_.peak_bytes);
  elements().ForEach([&](std::string_view field, std::string_view value) {
    const FieldHead head = TakeHead(header_, &value);
    if (view_->Expired(head.deadline_ms)) return true;
    copies.push_back({head.number, bytes.size(), field.size(), value.size()});
    bytes.append(field).append(value);
    return true;
  });
  std::sort(copies.begin(), copies.end(),
            [](const Copy& a, const Copy& b) { return a.number < b.number; });
  for (const Copy& copy : copies) {
    const char* field = bytes.data() + copy.offset;
    if (!visit({field, copy.field_bytes}, {field + copy.field_bytes, copy.value_bytes})) return;
  }
}

uint64_t Hash::Scan(uint64_t cursor, uint64_t limit, const VisitElement& visit,
                    const NeedsValue& needs) const {
  if (!sorts_) return elements().Scan(cursor, limit, Live(visit), needs);
  ForEachInOrder(visit);
  return 0;
}

bool Hash::HasExpiredFields() const { return view_->Expired(record_.header().field_deadline_ms); }

bool Hash::IsSmallShare(uint64_t count) const {
  return header_.spread() && count < header_.count / kDrawShare;
}

void Hash::PickDistinct(uint64_t count, Random random, const VisitElement& visit,
                        const NeedsValue& needs) const {
  if (count == 0) return;
  if (sorts_ && count >= size()) return ForEachInOrder(visit);
  if (!HasExpiredFields()) {
    elements().PickDistinct(count, random, Live(visit), needs);
    return;
  }
  // Fields that have expired are drawn in vain. That ends where nearly all of them have.
  if (IsSmallShare(count)) {
    std::map<std::string, std::string, std::less<>> drawn;
    const VisitElement keep = [&](std::string_view field, std::string_view value) {
      MemoryBudget::HoldElement(field.size() + value.size());
      drawn.emplace(field, value);
      return true;
    };
    for (uint64_t tries = kDrawShare * (count + 2); tries > 0 && drawn.size() < count; --tries) {
      elements().Pick(random, Live(keep), needs);
    }
    if (drawn.size() == count) {
      for (const auto& [field, value] : drawn) {
        if (!visit(field, value)) return;
      }
      return;
    }
  }
  uint64_t live = 0;
  ForEach([&](std::string_view, std::string_view) { return ++live > 0; }, NoValues);
  const std::vector<uint64_t> chosen = RandomSubset(live, std::min(count, live), random);
  size_t next = 0;
  uint64_t place = 0;
  const auto visit_chosen = [&](std::string_view field, std::string_view value) {
    if (next == chosen.size()) return false;
    if (place++ != chosen[next]) return true;
    ++next;
    return visit(field, value);
  };
  ForEach(visit_chosen, [&](std::string_view field) {
    return next < chosen.size() && place == chosen[next] && (!needs || needs(field));
  });
}

void Hash::PickAny(uint64_t count, bool with_values, Random random,
                   const VisitElement& visit) const {
  const NeedsValue needs = with_values ? NeedsValue() : NoValues;
  const bool spares_values = with_values && header_.paged && count < size() &&
                             header_.peak_bytes > kMaxInlineValueBytes && MaySkipValues(*view_);
  if (IsSmallShare(count) || spares_values) {
    bool go_on = true;
    const VisitElement show = [&](std::string_view field, std::string_view value) {
      --count;
      go_on = visit(field, with_values ? value : std::string_view());
      return true;
    };
    for (uint64_t tries = kDrawShare * (count + 2); tries > 0 && count > 0 && go_on; --tries) {
      elements().Pick(random, Live(show), needs);
    }
    if (!go_on) return;
  }
  if (count == 0) return;
  std::vector<std::pair<std::string, std::string>> live;
  const auto keep = [&](std::string_view field, std::string_view value) {
    MemoryBudget::HoldElement(field.size() + (with_values ? value.size() : 0));
    live.emplace_back(field, with_values ? value : std::string_view());
    return true;
  };
  ForEach(keep, needs);
  for (; count > 0 && !live.empty(); --count) {
    const auto& [field, value] = live[random.Uniform(live.size())];
    if (!visit(field, value)) return;
  }
}

std::string_view HashEncoding(const CollectionHeader& header, const EncodingLimits& limits) {
  if (header.peak_count > limits.hash_max_listpack_entries ||
      header.peak_bytes > limits.hash_max_listpack_value) {
    return "hashtable";
  }
  return (header.traits & kHadDeadlines) != 0 ? "listpackex" : "listpack";
}

Result<WritableHash> WritableHash::Open(engine::Txn& txn, int db, std::string_view key) {
  Result<WritableCollection> opened = WritableCollection::Open(txn, db, key, Type::kHash);
  if (!opened.ok()) return opened.status();
  return WritableHash(WritableElements(std::move(*opened)));
}

WritableHash::WritableHash(WritableElements elements)
    : elements_(std::move(elements)),
      has_deadlines_(field_deadline_ms().has_value()),
      first_deadline_ms_(field_deadline_ms().value_or(INT64_MAX)) {
  if (MaySkipValues(txn())) elements_.KeepHeads(HeadBytes);
  if (!IsNumbered(header())) return;
  std::string_view rest = elements_.collection().rest();
  CHECK_MSG(TakeCounter(&rest, &last_number_) && rest.empty(), "a hash's record is damaged");
}

WritableRows WritableHash::due_rows() const { return {txn(), header(), TreeKind::kDeadlines}; }

FieldInfo WritableHash::Find(std::string_view field, std::string* value) const {
  return FindIn(elements_, txn(), header(), has_deadlines_, field, value);
}

bool WritableHash::Get(std::string_view field, std::string* value) const {
  return Find(field, value).live;
}

bool WritableHash::GetDeadline(std::string_view field, std::optional<int64_t>* deadline_ms) const {
  const FieldInfo found = Find(field);
  *deadline_ms = found.deadline_ms;
  return found.live;
}

uint64_t WritableHash::NumberFor(std::string_view field) {
  if (!MayKeepOrder(header())) return 0;
  std::string stored;
  if (!elements_.Get(field, &stored)) return ++last_number_;
  std::string_view value = stored;
  return TakeHead(header(), &value).number;
}

std::string_view WritableHash::Encode(std::string_view field, std::string_view value,
                                      std::optional<int64_t> deadline_ms) {
  std::string& stored = stored_.emplace_front();
  const bool numbered = IsNumbered(header());
  if (numbered) PutVarint(&stored, 2 * NumberFor(field) + deadline_ms.has_value());
  if (!numbered || deadline_ms) PutVarint(&stored, static_cast<uint64_t>(deadline_ms.value_or(0)));
  return stored.append(value);
}

void WritableHash::SpreadNumbered() {
  const CollectionHeader packed = header();
  std::vector<Element> fields = elements_.packed();
  elements_.Clear();
  elements_.collection().Spread();
  header().traits |= kNumbered;
  for (auto& [field, value] : fields) {
    const std::optional<int64_t> deadline_ms = TakeDeadline(packed, &value);
    elements_.Insert(size(), field, Encode(field, value, deadline_ms));
    header().peak_bytes = packed.peak_bytes;
  }
}

bool WritableHash::Put(std::string_view field, std::string_view value,
                       std::optional<int64_t> deadline_ms, std::optional<int64_t> old_deadline_ms) {
  NoteDeadline(deadline_ms);
  const bool was_spread = header().spread();
  header().Grew(std::max(field.size(), value.size()));
  std::string_view stored = Encode(field, value, deadline_ms);
  if (!was_spread && elements_.WouldSpread(field, stored) && MayKeepOrder(header()) &&
      txn().machine_version() >= engine::kCurrentRedis) {
    SpreadNumbered();
    stored = Encode(field, value, deadline_ms);
  }
  // The deadline's bytes are no part of what OBJECT ENCODING is told from.
  const uint64_t peak_bytes = header().peak_bytes;
  const bool is_new = elements_.Put(field, stored);
  header().peak_bytes = peak_bytes;
  if (!header().spread() || !has_deadlines_) return is_new;
  if (!was_spread) {
    PutDueRows();
  } else {
    MoveDueRow(field, old_deadline_ms, deadline_ms);
  }
  return is_new;
}

void WritableHash::NoteDeadline(std::optional<int64_t> deadline_ms) {
  if (!deadline_ms) return;
  has_deadlines_ = true;
  first_deadline_ms_ = std::min(first_deadline_ms_, *deadline_ms);
  header().traits |= kHadDeadlines;
}

void WritableHash::MoveDueRow(std::string_view field, std::optional<int64_t> from_ms,
                              std::optional<int64_t> to_ms) {
  if (from_ms == to_ms) return;
  if (from_ms) due_rows().Delete(DueRow(*from_ms, field));
  if (to_ms) due_rows().Put(DueRow(*to_ms, field), "");
  due_rows_changed_ = true;
}

FieldInfo WritableHash::FindForDeadline(std::string_view field,
                                        std::optional<std::string>* value) const {
  const bool may_skip =
      header().paged && header().peak_bytes > kMaxOrderedFieldBytes && MaySkipValues(txn());
  return Find(field, may_skip ? nullptr : &value->emplace());
}

void WritableHash::SetDeadline(std::string_view field, const FieldInfo& old,
                               std::optional<std::string> value,
                               std::optional<int64_t> deadline_ms) {
  if (!old.has_head) {
    if (!value) Find(field, &value.emplace());
    Put(field, *value, deadline_ms, old.deadline_ms);
    return;
  }
  NoteDeadline(deadline_ms);
  WritableRows(txn(), header()).tree().SetHead(ElementKey(field), Encode(field, {}, deadline_ms));
  MoveDueRow(field, old.deadline_ms, deadline_ms);
}

// Of a hash that was packed until now.
void WritableHash::PutDueRows() {
  std::vector<std::string> rows;
  const auto collect = [&](std::string_view field, std::string_view value) {
    const std::optional<int64_t> deadline_ms = TakeDeadline(header(), &value);
    if (deadline_ms) rows.push_back(DueRow(*deadline_ms, field));
    return true;
  };
  // All rows were written by this command, so each value that may be skipped has a head.
  Elements(txn(), header(), {}).ForEach(collect, NoValues);
  for (const std::string& row : rows) due_rows().Put(row, "");
  due_rows_changed_ = true;
}

void WritableHash::Remove(std::string_view field, std::optional<int64_t> old_deadline_ms) {
  elements_.Erase(field);
  if (header().spread()) MoveDueRow(field, old_deadline_ms, std::nullopt);
}

bool WritableHash::Set(std::string_view field, std::string_view value,
                       std::optional<int64_t> deadline_ms) {
  if (!has_deadlines_) return Put(field, value, deadline_ms, std::nullopt);
  const FieldInfo old = Find(field);
  Put(field, value, deadline_ms, old.deadline_ms);
  return !old.live;
}

bool WritableHash::SetValue(std::string_view field, std::string_view value) {
  const FieldInfo old = Find(field);
  Put(field, value, old.live ? old.deadline_ms : std::nullopt, old.deadline_ms);
  return !old.live;
}

bool WritableHash::Erase(std::string_view field) {
  if (!has_deadlines_) return elements_.Erase(field);
  const FieldInfo old = Find(field);
  if (old.exists) Remove(field, old.deadline_ms);
  return old.live;
}

FieldExpiry WritableHash::Expire(std::string_view field, int64_t deadline_ms,
                                 FieldExpiryCondition condition) {
  std::optional<std::string> value;
  const FieldInfo old = FindForDeadline(field, &value);
  if (!old.live) return FieldExpiry::kNoField;
  bool met = true;
  switch (condition) {
    case FieldExpiryCondition::kAlways:
      break;
    case FieldExpiryCondition::kIfNone:
      met = !old.deadline_ms;
      break;
    case FieldExpiryCondition::kIfAny:
      met = old.deadline_ms.has_value();
      break;
    case FieldExpiryCondition::kIfLater:
      met = old.deadline_ms && deadline_ms > *old.deadline_ms;
      break;
    case FieldExpiryCondition::kIfEarlier:
      met = !old.deadline_ms || deadline_ms < *old.deadline_ms;
      break;
  }
  if (!met) return FieldExpiry::kConditionNotMet;
  if (txn().Expired(deadline_ms)) {
    Remove(field, old.deadline_ms);
    CountExpired(txn(), {.fields = 1});
    return FieldExpiry::kDeleted;
  }
  SetDeadline(field, old, std::move(value), deadline_ms);
  return FieldExpiry::kSet;
}

void WritableHash::Persist(std::string_view field) {
  std::optional<std::string> value;
  const FieldInfo old = FindForDeadline(field, &value);
  CHECK(old.live);
  SetDeadline(field, old, std::move(value), std::nullopt);
}

size_t WritableHash::EraseExpired(size_t limit) {
  if (!has_deadlines_) return 0;
  std::vector<std::pair<std::string, int64_t>> expired;
  const int64_t now_ms = txn().now_ms();
  if (header().spread()) {
    auto it = DueRows(txn(), header(), first_deadline_ms_);
    for (; it->Valid() && expired.size() < limit; it->Next()) {
      const int64_t deadline_ms = DueTime(it->key());
      if (deadline_ms > now_ms) break;
      expired.emplace_back(it->key().substr(kDueRowHead), deadline_ms);
    }
  } else {
    for (const Element& element : elements_.packed()) {
      if (expired.size() == limit) break;
      std::string_view value = element.value;
      const std::optional<int64_t> deadline_ms = TakeDeadline(header(), &value);
      if (txn().Expired(deadline_ms)) expired.emplace_back(element.name, *deadline_ms);
    }
  }
  for (const auto& [field, deadline_ms] : expired) Remove(field, deadline_ms);
  return expired.size();
}

std::optional<int64_t> WritableHash::EarliestDeadline() const {
  if (!has_deadlines_) return std::nullopt;
  if (!header().spread()) {
    std::optional<int64_t> earliest;
    for (const Element& element : elements_.packed()) {
      std::string_view value = element.value;
      const std::optional<int64_t> deadline_ms = TakeDeadline(header(), &value);
      if (deadline_ms && (!earliest || *deadline_ms < *earliest)) earliest = deadline_ms;
    }
    return earliest;
  }
  if (!due_rows_changed_) return elements_.collection().field_deadline_ms();
  auto first = DueRows(txn(), header(), first_deadline_ms_);
  if (!first->Valid()) return std::nullopt;
  return DueTime(first->key());
}

void WritableHash::Save() {
  if (header().unpaged()) return SaveUnpaged();
  std::string rest;
  if (IsNumbered(header())) PutVarint(&rest, last_number_);
  elements_.Save(EarliestDeadline(), rest);
}

Result<int64_t> IncrementField(engine::Txn& txn, int db, std::string_view key,
                               std::string_view field, int64_t delta) {
  Result<WritableHash> hash = WritableHash::Open(txn, db, key);
  if (!hash.ok()) return hash.status();
  int64_t value = 0;
  std::string stored;
  if (hash->Get(field, &stored) && !ParseInt64(stored, &value)) return Status(Code::kNotInteger);
  if (__builtin_add_overflow(value, delta, &value)) return Status(Code::kOverflow);
  hash->SetValue(field, FormatInt64(value));
  hash->Save();
  return value;
}

Result<std::string> IncrementFieldByFloat(engine::Txn& txn, int db, std::string_view key,
                                          std::string_view field, Float80 delta) {
  Result<WritableHash> hash = WritableHash::Open(txn, db, key);
  if (!hash.ok()) return hash.status();
  std::string stored;
  const std::optional<Float80> value =
      hash->Get(field, &stored) ? Float80::Parse(stored) : Float80();
  if (!value) return Status(Code::kNotFloat);
  const Float80 sum = *value + delta;
  if (!sum.IsFinite()) return Status(Code::kNanOrInfinity);
  std::string text = sum.ToString();
  hash->SetValue(field, text);
  hash->Save();
  return text;
}

uint64_t CountExpiredFields(const engine::View& view, std::string_view meta_key) {
  std::string bytes;
  if (!view.Get(engine::Family::kMeta, meta_key, &bytes)) return 0;
  const Record record(std::move(bytes));
  const int64_t now_ms = view.now_ms();
  const int64_t first_ms = record.header().field_deadline_ms.value_or(INT64_MAX);
  if (first_ms > now_ms) return 0;
  std::string_view rest = record.payload();
  const CollectionHeader header = CollectionHeader::Take(&rest);
  if (header.spread()) {
    return Rows(view, header, TreeKind::kDeadlines)
        .Count(DueRow(first_ms, {}), DueRow(now_ms + 1, {}), kMaxExpiredFieldsPerItem);
  }
  uint64_t due = 0;
  Elements(view, header, rest).ForEach([&](std::string_view, std::string_view value) {
    const std::optional<int64_t> deadline_ms = TakeDeadline(header, &value);
    if (deadline_ms && *deadline_ms <= now_ms) ++due;
    return true;
  });
  return due;
}

size_t DeleteExpiredFields(engine::Txn& txn, std::string_view meta_key, int64_t field_deadline_ms,
                           size_t limit) {
  const std::optional<KeyPlace> place = FindPlace(txn, meta_key);
  if (!place || field_deadline_ms > txn.now_ms()) return 0;
  Result<WritableHash> hash = WritableHash::Open(txn, place->db, place->key);
  if (!hash.ok()) return 0;
  const bool is_due = txn.machine_version() >= engine::kBoundedWork
                          ? hash->field_deadline_ms().value_or(INT64_MAX) <= txn.now_ms()
                          : hash->field_deadline_ms() == field_deadline_ms;
  if (!is_due) return 0;
  const size_t erased = hash->EraseExpired(limit);
  const bool empty = hash->size() == 0;
  hash->Save();
  txn.events().Notify(engine::kNotifyHash, "hexpired", place->db, place->key);
  if (empty) txn.events().Notify(engine::kNotifyGeneric, "del", place->db, place->key);
  return erased;
}

Status CheckHash(const engine::View& view, const Header& header, const CollectionHeader& collection,
                 std::string_view rest) {
  uint64_t counter = 0;
  if (collection.spread() && !TakeCounter(&rest, &counter)) {
    return Status::Corruption("a spread hash's record that does not decode");
  }
  // Sums over all deadlines: as the fields ask for due rows, and as those are there.
  uint64_t wanted = 0, there = 0;
  std::optional<int64_t> earliest;
  RETURN_IF_ERROR(CheckElements(
      view, collection, rest, [&](std::string_view field, std::string_view value) -> Status {
        FieldHead head;
        if (!ParseHead(collection, &value, &head) || head.number > counter) {
          return Status::Corruption("a field that does not decode");
        }
        if (!head.deadline_ms) return Status::Ok();
        const int64_t deadline = *head.deadline_ms;
        if (!earliest || deadline < *earliest) earliest = deadline;
        if (collection.spread()) wanted += Sum(DueRow(deadline, field));
        return Status::Ok();
      }));
  if (collection.spread()) {
    auto it = DueRows(view, collection, 0);
    for (it->Seek({}); it->Valid(); it->Next()) {
      if (it->key().size() < kDueRowHead || !it->value().empty()) {
        return Status::Corruption("a due row that does not decode");
      }
      there += Sum(it->key());
    }
  }
  if (wanted != there) return Status::Corruption("deadlines of fields that its due rows have not");
  if (earliest == header.field_deadline_ms) return Status::Ok();
  return Status::Corruption("a field deadline that is not the earliest");
}

}  // namespace metastore::types
