// The stored form of a hash's fields and due rows (types/hash.h), for its reading and writing
// sides.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "base/dry_run.h"
#include "types/core/rows.h"
#include "types/hash.h"

namespace metastore::types::hash_rows {

// A bit of CollectionHeader::traits: a field had a deadline at some time.
inline constexpr uint8_t kHadDeadlines = 0x02;
// Another: the elements are numbered. Implies a paged hash.
inline constexpr uint8_t kNumbered = 0x04;

inline bool IsNumbered(const CollectionHeader& header) { return (header.traits & kNumbered) != 0; }

inline bool MayKeepOrder(const CollectionHeader& header) {
  return header.peak_count <= kMaxOrderedFields && header.peak_bytes <= kMaxOrderedFieldBytes;
}

// What precedes a field's value.
struct FieldHead {
  uint64_t number = 0;
  std::optional<int64_t> deadline_ms;
};

inline bool ParseHead(const CollectionHeader& header, std::string_view* value, FieldHead* head) {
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

inline FieldHead TakeHead(const CollectionHeader& header, std::string_view* value) {
  FieldHead head;
  CHECK_MSG(ParseHead(header, value, &head), "a hash's field is damaged");
  return head;
}

inline std::optional<int64_t> TakeDeadline(const CollectionHeader& header,
                                           std::string_view* value) {
  return TakeHead(header, value).deadline_ms;
}

// The rest of a spread hash's record.
inline bool TakeCounter(std::string_view* rest, uint64_t* counter) {
  return rest->empty() || (TakeVarint(rest, counter) && *counter != 0);
}

// Removes the head from a whole stored value.
inline FieldInfo StripHead(const CollectionHeader& header, std::string* stored) {
  std::string_view rest = *stored;
  const std::optional<int64_t> deadline_ms = TakeDeadline(header, &rest);
  stored->erase(0, stored->size() - rest.size());
  return {.exists = true, .deadline_ms = deadline_ms, .value_bytes = stored->size()};
}

inline FieldInfo FindInTree(const engine::View& view, const CollectionHeader& header,
                            bool has_deadlines, std::string_view field, std::string* value) {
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
    found = UnlessMissed([&] { return FindInTree(view, header, has_deadlines, field, value); });
  } else {
    std::string unwanted;
    if (value == nullptr) value = &unwanted;
    if (fields.Get(field, value)) found = StripHead(header, value);
  }
  found.live = found.exists && !view.Expired(found.deadline_ms);
  return found;
}

inline std::string DueRow(int64_t deadline_ms, std::string_view field) {
  std::string key;
  PutBig64(&key, static_cast<uint64_t>(deadline_ms));
  return key.append(field);
}

// At the first one that is not below the deadline. Where the first of all is known to lie, deleted
// rows before it need not be stepped over.
inline std::unique_ptr<engine::Iterator> DueRows(const engine::View& view,
                                                 const CollectionHeader& header,
                                                 int64_t from_deadline_ms) {
  auto it = Rows(view, header, TreeKind::kDeadlines).NewIterator();
  it->Seek(DueRow(from_deadline_ms, {}));
  return it;
}

inline constexpr size_t kDueRowHead = 8;

inline int64_t DueTime(std::string_view row) {
  CHECK_GE(row.size(), kDueRowHead);
  return static_cast<int64_t>(ReadBig64(row.data()));
}

}  // namespace metastore::types::hash_rows
