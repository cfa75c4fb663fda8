// Hashes: fields with values over Elements. A field may have a deadline of its own, which stands
// before its value; 0 is none.
//
//   element := field -> deadline_ms:varint value
//   due     := deadline_ms:be64 field -> empty          TreeKind::kDeadlines (types/core/rows.h)
//   spread rest := empty; unpaged: see types/legacy/unpaged_elements.cc
//
// A spread hash has a due row for each field with a deadline, a packed one is read whole anyway.
// The record's field deadline is the earliest of them, so the expirer finds the hashes that have
// something due as it finds keys. Reads hide what has expired; only writes remove it.
//
// From state machine 10, what precedes an external value is stored as its head (types/tree/tree.h),
// so a deadline is read and changed without the value. An external value that has no head must be
// read for its deadline, unless the record shows that no field has one.
//
// A packed hash is in insertion order. From state machine 9, one that is spread while it is within
// the limits below numbers its fields, and readers sort by that. Past the limits new numbers are 0.
//
//   numbered element := field -> (2 * number + has_deadline):varint [deadline_ms:varint] value
//   numbered rest    := last_number:varint
#pragma once

#include <cstdint>
#include <forward_list>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/float80.h"
#include "base/random.h"
#include "base/status.h"
#include "types/core/elements.h"
#include "types/core/encoding.h"

namespace metastore::types {

// Constants of the state machine.
inline constexpr uint64_t kMaxOrderedFields = 1024;
inline constexpr uint64_t kMaxOrderedFieldBytes = 256;  // of a name or a value

// What a lookup finds besides the value.
struct FieldInfo {
  bool exists = false;  // expired or not
  bool live = false;
  bool has_head = false;  // the value is external and has one
  std::optional<int64_t> deadline_ms;
  uint64_t value_bytes = 0;
};

// The reading side. Fields whose deadline has passed are hidden, but counted until they are
// deleted, as in Redis.
class Hash : public FoundCollection {
 public:
  // kNotFound, kWrongType. Walks are in insertion order where Redis's are under `limits`.
  static Result<Hash> Find(const engine::View& view, int db, std::string_view key,
                           const EncodingLimits& limits = kDefaultEncodingLimits);

  // If not, all that are counted are shown.
  bool HasExpiredFields() const;
  bool Get(std::string_view field, std::string* value) const;
  // False when there is no such field; none: it stays.
  bool GetDeadline(std::string_view field, std::optional<int64_t>* deadline_ms) const;
  // None if there is no such field.
  std::optional<uint64_t> ValueSize(std::string_view field) const;
  // False stops the walk. A value that `needs` rejects may be passed as empty.
  void ForEach(const VisitElement& visit, const NeedsValue& needs = {}) const;
  uint64_t Scan(uint64_t cursor, const uint64_t& limit, const VisitElement& visit,
                const NeedsValue& needs = {}) const;

  // HRANDFIELD's draws among the fields that are shown: `count` different ones or all of them,
  // every subset as likely as any other.
  void PickDistinct(uint64_t count, Random random, const VisitElement& visit,
                    const NeedsValue& needs = {}) const;
  // `count` draws of which each may be any; none where every field has expired. Values are empty
  // unless wanted: of many draws the fields are held in memory.
  void PickAny(uint64_t count, bool with_values, Random random, const VisitElement& visit) const;

 private:
  Hash(const engine::View& view, Record&& record, const EncodingLimits& limits);
  // `value` may be null.
  FieldInfo FindField(std::string_view field, std::string* value) const;
  // Removes the deadline from a value that a walk has found. False if it has passed.
  bool TakeLive(std::string_view field, std::string_view* value) const;
  // Passes the live fields on.
  VisitElement Live(const VisitElement& visit) const;
  void ForEachInOrder(const VisitElement& visit) const;
  Elements elements() const { return Elements(*view_, header_, rest()); }
  // Whether so few are wanted that drawing them costs less than a walk over all.
  bool IsSmallShare(uint64_t count) const;

  bool sorts_;  // by the numbers of the fields
};

// "listpack", "listpackex" or "hashtable", as Redis would hold it under these thresholds.
std::string_view HashEncoding(const CollectionHeader& header, const EncodingLimits& limits);

enum class FieldExpiryCondition : uint8_t {
  kAlways,
  kIfNone,     // NX
  kIfAny,      // XX
  kIfLater,    // GT; none is later than any
  kIfEarlier,  // LT
};
// The numbers are HEXPIRE's replies.
enum class FieldExpiry : int8_t { kNoField = -2, kConditionNotMet = 0, kSet = 1, kDeleted = 2 };

class WritableRows;

// The writing side. Fields must live until Save.
class WritableHash {
 public:
  // kWrongType. An absent key is an empty hash.
  static Result<WritableHash> Open(engine::Txn& txn, int db, std::string_view key);

  uint64_t size() const { return elements_.count(); }
  // The earliest of the fields, as it was found.
  std::optional<int64_t> field_deadline_ms() const {
    return elements_.collection().field_deadline_ms();
  }
  bool Get(std::string_view field, std::string* value) const;
  bool GetDeadline(std::string_view field, std::optional<int64_t>* deadline_ms) const;
  bool Contains(std::string_view field) const { return Find(field).live; }

  // True when the field is new. Its deadline is replaced; the new one must not have passed.
  bool Set(std::string_view field, std::string_view value,
           std::optional<int64_t> deadline_ms = std::nullopt);
  // The same, but the deadline stays.
  bool SetValue(std::string_view field, std::string_view value);
  // A field that has expired is erased, too, but was not there.
  bool Erase(std::string_view field);
  // A deadline that has passed deletes the field.
  FieldExpiry Expire(std::string_view field, int64_t deadline_ms, FieldExpiryCondition condition);
  // Of a field that is there.
  void Persist(std::string_view field);
  // Erases at most `limit` fields that have expired and returns how many there were. Their names
  // are appended to `names`, unless it is null.
  size_t EraseExpired(size_t limit, std::vector<std::string>* names = nullptr);

  // Once, at the end. An empty hash's key is deleted.
  void Save();

 private:
  explicit WritableHash(WritableCollection&& collection);
  engine::Txn& txn() const { return elements_.collection().txn(); }
  CollectionHeader& header() { return elements_.collection().header(); }
  const CollectionHeader& header() const { return elements_.collection().header(); }
  WritableRows due_rows() const;

  // `value` may be null.
  FieldInfo Find(std::string_view field, std::string* value = nullptr) const;
  // The lookup before SetDeadline. It fills *value only where that has been read anyway.
  FieldInfo FindForDeadline(std::string_view field, std::optional<std::string>* value) const;
  void SetDeadline(std::string_view field, const FieldInfo& old, std::optional<std::string> value,
                   std::optional<int64_t> deadline_ms);
  void NoteDeadline(std::optional<int64_t> deadline_ms);
  void MoveDueRow(std::string_view field, std::optional<int64_t> from_ms,
                  std::optional<int64_t> to_ms);
  // True when the name is new to the elements. `old_deadline_ms` is the one that it replaces.
  bool Put(std::string_view field, std::string_view value, std::optional<int64_t> deadline_ms,
           std::optional<int64_t> old_deadline_ms);
  void Remove(std::string_view field, std::optional<int64_t> old_deadline_ms);
  // The element's value, which lives until Save.
  std::string_view Encode(std::string_view field, std::string_view value,
                          std::optional<int64_t> deadline_ms);
  uint64_t NumberFor(std::string_view field);
  void SpreadNumbered();
  void PutDueRows();
  std::optional<int64_t> EarliestDeadline() const;
  // In types/legacy.
  void SaveUnpaged();
  void Renew();

  WritableElements elements_;
  std::forward_list<std::string> stored_;  // the bytes of elements until Save
  // Whether a field may have a deadline at all; most hashes are spared the look-ups for that.
  bool has_deadlines_;
  bool due_rows_changed_ = false;
  int64_t first_deadline_ms_;  // no field has an earlier one
  uint64_t last_number_ = 0;
};

// The new value; an absent field counts as 0, and a deadline stays. kWrongType, kNotInteger (the
// stored value), kOverflow.
Result<int64_t> IncrementField(engine::Txn& txn, int db, std::string_view key,
                               std::string_view field, int64_t delta);
// The new value as it is stored. kWrongType, kNotFloat (the stored value), kNanOrInfinity.
Result<std::string> IncrementFieldByFloat(engine::Txn& txn, int db, std::string_view key,
                                          std::string_view field, Float80 delta);

// A constant of the state machine. Any number of fields may be due at once; those that an expiry
// item leaves are proposed again.
inline constexpr size_t kMaxExpiredFieldsPerItem = 1000;

// The fields that are due by the view's time. An unpaged hash is counted up to one item's worth.
uint64_t CountExpiredFields(const engine::View& view, std::string_view meta_key);

// Erases up to `limit` expired fields and returns their number; the key goes with its last field.
// Before state machine 10, the hash's earliest field deadline must still be the given one, so
// several items in a row could not work on one hash.
size_t DeleteExpiredFields(engine::Txn& txn, std::string_view meta_key, int64_t field_deadline_ms,
                           size_t limit);

// For the offline check: whether a hash's fields and deadlines are whole and fit to its record, of
// which `collection` and `rest` are the payload. kCorruption says what is wrong.
Status CheckHash(const engine::View& view, const Header& header, const CollectionHeader& collection,
                 std::string_view rest);

}  // namespace metastore::types
