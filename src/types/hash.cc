// The reading side of hashes. What changes them is in writable_hash.cc.
#include "types/hash.h"

#include <xxhash.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "types/core/rows.h"
#include "types/hash_rows.h"

namespace metastore::types {

using hash_rows::DueRow;
using hash_rows::DueRows;
using hash_rows::FieldHead;
using hash_rows::FindIn;
using hash_rows::IsNumbered;
using hash_rows::kDueRowHead;
using hash_rows::kHadDeadlines;
using hash_rows::MayKeepOrder;
using hash_rows::ParseHead;
using hash_rows::TakeCounter;
using hash_rows::TakeDeadline;
using hash_rows::TakeHead;

namespace {

// A walk over the fields reads about as many rows as this share of them costs to draw.
constexpr uint64_t kDrawShare = 16;

uint64_t Sum(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()); }

}  // namespace

Hash::Hash(const engine::View& view, Record&& record, const EncodingLimits& limits)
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

uint64_t Hash::Scan(uint64_t cursor, const uint64_t& limit, const VisitElement& visit,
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
