// Where the bytes of a string lie. They are packed, all of them in the key's record, while that is
// what costs least: a record is read and written as a whole. A long string is spread: its bytes are
// rows below an id, so that a bit of a bitmap, a piece at the end or an expiry costs the same
// however long the string is.
//
//   payload := packed: the bytes
//              spread (StringForm::kSpread): traits:u8 id:be64 row_bytes:varint length:varint
//   row     := Family::kData  id:be64 number:be32 → the number-th row_bytes of the string
//
// What a row lacks is zeros, and so is a row that is not there.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "types/core/keyspace.h"

namespace metastore::types {

inline constexpr uint64_t kMaxStringBytes = uint64_t{512} << 20;

// Constants of the state machine: every replica must take the same form.
// Of a string that is written as a whole, which is mostly read so, too:
inline constexpr uint64_t kMaxPackedWhole = 128 << 10;
inline constexpr uint64_t kWholeRowBytes = 16 << 10;
// From state machine 9, one between this size and kMaxPackedWhole has a single row (kSingleRow).
// Overwriting it, or changing its expiry, then does not read the value.
inline constexpr uint64_t kMinSingleRow = 16 << 10;
// Of one that outgrows its record as it is changed in part:
inline constexpr uint64_t kMaxPackedEdited = 8 << 10;
inline constexpr uint64_t kEditedRowBytes = 2 << 10;
// In state machine 11, one of this size leaves its record when its expiry is renewed.
inline constexpr uint64_t kMinRenewedBytes = 512;

// What the record of a spread string holds.
struct SpreadString {
  uint64_t id = 0;
  uint64_t row_bytes = 0;
  uint64_t length = 0;

  bool single_row() const { return row_bytes == kMaxPackedWhole; }
  std::string Encode() const;
  // None where the bytes make no sense.
  static std::optional<SpreadString> Parse(std::string_view payload);
};

uint64_t StringSize(const Record& record);

// A string as it is read. The View must outlive it.
class String {
 public:
  // kNotFound, kWrongType.
  static Result<String> Find(const engine::View& view, int db, std::string_view key);
  // The record is a string's.
  String(const engine::View& view, Record record) : view_(&view), record_(std::move(record)) {}

  const Record& record() const { return record_; }
  uint64_t size() const { return StringSize(record_); }
  // `count` bytes from `offset` on, cut to the string. Good until the next call, and no longer than
  // this object stays where it is.
  std::string_view Read(uint64_t offset = 0, uint64_t count = kMaxStringBytes);
  // Visits the same bytes in order without copying them, and costs a script as much as Read.
  using PieceVisitor = std::function<void(uint64_t offset, std::string_view piece)>;
  void Visit(const PieceVisitor& visit);
  // The same as Read(), but empty for a spread string that is too long to count as a number.
  std::string_view ReadNumber() {
    const bool fits = size() < kMinSingleRow && view_->machine_version() >= engine::kSmallWrites;
    return fits || record_.collection_id() == 0 ? Read() : "";
  }

 private:
  const engine::View* view_;
  Record record_;
  std::string read_;         // of a spread one
  engine::PinnedBytes row_;  // of one that has a single row
};

// Replaces whatever the key holds.
void PutString(WritableKey* key, std::string_view value,
               std::optional<int64_t> deadline_ms = std::nullopt,
               StringForm form = StringForm::kPlain);
void PutString(engine::Txn& txn, int db, std::string_view key, std::string_view value,
               std::optional<int64_t> deadline_ms = std::nullopt);

// WritableKey::SetDeadline for the commands that change nothing else. The key may have any type.
void ChangeDeadline(WritableKey* key, std::optional<int64_t> deadline_ms);

// A string open for changes in part. An absent key is an empty string.
class WritableString {
 public:
  // kWrongType.
  static Result<WritableString> Open(engine::Txn& txn, int db, std::string_view key);

  // What was found; null when absent.
  const Record* found() const { return key_.found(); }
  uint64_t size() const { return spread_.length; }
  // As String::Read, with the changes.
  std::string_view Read(uint64_t offset, uint64_t count);
  // The string ends no earlier than these bytes, and zeros fill a gap before them. Up to
  // kMaxStringBytes.
  void Write(uint64_t offset, std::string_view bytes);
  void GrowTo(uint64_t size);
  // Writes the record; an expiry stays. The form is that of a packed one. Once, at the end.
  void Save(StringForm form = StringForm::kRaw);

 private:
  WritableString(engine::Txn& txn, int db, std::string_view key) : key_(txn, db, key) {}

  bool is_spread() const { return spread_.id != 0; }
  bool IsInOpenRow(uint64_t offset, uint64_t count) const;
  void CloseRow();

  WritableKey key_;
  SpreadString spread_;  // of a packed one the length alone
  std::string value_;    // of a packed one; else what was read
  // The row that was read last. Changes within it reach the Txn when it is closed.
  std::optional<uint64_t> open_row_;
  std::string row_;
  bool row_changed_ = false;
};

// Whether the rows fit the record, for the check of a stopped node.
Status CheckString(const engine::View& view, const SpreadString& string);

}  // namespace metastore::types
