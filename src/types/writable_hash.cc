// The writing side of hashes.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/format.h"
#include "base/parse.h"
#include "types/core/element_observer.h"
#include "types/core/expiry_counts.h"
#include "types/core/numbers.h"
#include "types/core/rows.h"
#include "types/hash.h"
#include "types/hash_rows.h"

namespace metastore::types {

using hash_rows::DueRow;
using hash_rows::DueRows;
using hash_rows::DueTime;
using hash_rows::FindIn;
using hash_rows::IsNumbered;
using hash_rows::kDueRowHead;
using hash_rows::kHadDeadlines;
using hash_rows::kNumbered;
using hash_rows::MayKeepOrder;
using hash_rows::TakeCounter;
using hash_rows::TakeDeadline;
using hash_rows::TakeHead;

namespace {

size_t HeadBytes(const CollectionHeader& header, std::string_view value) {
  std::string_view rest = value;
  TakeHead(header, &rest);
  return value.size() - rest.size();
}

}  // namespace

Result<WritableHash> WritableHash::Open(engine::Txn& txn, int db, std::string_view key) {
  Result<WritableCollection> opened = WritableCollection::Open(txn, db, key, Type::kHash);
  if (!opened.ok()) return opened.status();
  return WritableHash(std::move(*opened));
}

WritableHash::WritableHash(WritableCollection&& collection)
    : elements_(std::move(collection)),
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
  if (ElementObserver* observer = ElementObserver::Of(txn())) [[unlikely]] {
    observer->OnField(elements_.collection().place(), field, value, deadline_ms);
  }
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
  if (ElementObserver* observer = ElementObserver::Of(txn())) [[unlikely]] {
    observer->OnField(elements_.collection().place(), field, std::nullopt, deadline_ms);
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
  if (ElementObserver* observer = ElementObserver::Of(txn())) [[unlikely]] {
    observer->OnFieldErased(elements_.collection().place(), field);
  }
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
  if (!has_deadlines_) {
    if (ElementObserver* observer = ElementObserver::Of(txn())) [[unlikely]] {
      observer->OnFieldErased(elements_.collection().place(), field);
    }
    return elements_.Erase(field);
  }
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

size_t WritableHash::EraseExpired(size_t limit, std::vector<std::string>* names) {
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
  if (names != nullptr) {
    for (auto& [field, deadline_ms] : expired) names->push_back(std::move(field));
  }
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
      hash->Get(field, &stored) ? ParseFloat(stored, txn.machine_version()) : Float80();
  if (!value) return Status(Code::kNotFloat);
  const Float80 sum = *value + delta;
  if (!sum.IsFinite()) return Status(Code::kNanOrInfinity);
  std::string text = sum.ToString();
  hash->SetValue(field, text);
  hash->Save();
  return text;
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
  std::vector<std::string> names;
  const size_t erased =
      hash->EraseExpired(limit, txn.events().Notifies(engine::kNotifySubkeys) ? &names : nullptr);
  const bool empty = hash->size() == 0;
  hash->Save();
  const std::vector<std::string_view> fields(names.begin(), names.end());
  txn.events().NotifyFields("hexpired", place->db, place->key, fields);
  if (empty) txn.events().Notify(engine::kNotifyGeneric, "del", place->db, place->key);
  return erased;
}

}  // namespace metastore::types
