#include "types/string_value.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/memory_budget.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"

namespace metastore::types {

using engine::Family;
using engine::Txn;
using engine::View;

namespace {

constexpr uint64_t kMaxLookedUpRows = 8;

// None of a packed one.
std::optional<SpreadString> SpreadOf(const Record& record) {
  if (record.header().form != StringForm::kSpread) return std::nullopt;
  std::optional<SpreadString> string = SpreadString::Parse(record.payload());
  CHECK_MSG(string.has_value(), "a long string's record is damaged");
  return string;
}

std::string RowKey(uint64_t id, uint64_t number) {
  std::string key = ElementPrefix(Family::kData, id);
  PutBig32(&key, static_cast<uint32_t>(number));
  return key;
}

bool IsZeros(std::string_view bytes) {
  return bytes.front() == '\0' && bytes.substr(1) == bytes.substr(0, bytes.size() - 1);
}

void WriteRows(Txn& txn, const SpreadString& string, uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const std::string key = RowKey(string.id, offset / string.row_bytes);
    const uint64_t at = offset % string.row_bytes;
    const std::string_view part = bytes.substr(0, string.row_bytes - at);
    bytes.remove_prefix(part.size());
    offset += part.size();
    std::string row;
    const bool zeros = IsZeros(part);
    if ((zeros || part.size() < string.row_bytes) && !txn.Get(Family::kData, key, &row)) {
      if (zeros) continue;
      row.clear();
    }
    row.resize(std::max<size_t>(row.size(), at + part.size()), '\0');
    std::copy(part.begin(), part.end(), row.begin() + static_cast<ptrdiff_t>(at));
    txn.Put(Family::kData, key, std::move(row));
  }
}

// Calls visit(offset, bytes) for what the rows hold of a range that is not empty, in order.
template <class Visit>
void VisitRows(const View& view, const SpreadString& string, uint64_t offset, uint64_t count,
               const Visit& visit) {
  const auto take = [&](uint64_t number, std::string_view row) {
    const uint64_t begin = number * string.row_bytes;
    const uint64_t from = std::max(begin, offset);
    const uint64_t end = std::min<uint64_t>(begin + row.size(), offset + count);
    if (from < end) visit(from, row.substr(from - begin, end - from));
  };
  const uint64_t first = offset / string.row_bytes;
  const uint64_t last = (offset + count - 1) / string.row_bytes;
  // Lookups use the record cache, which an iterator does not. In apply, the choice decides the
  // steps of a script, and so is part of the state machine.
  if (string.single_row() && string.length > 2 * kWholeRowBytes) {
    if (const engine::PinnedBytes row = view.Pin(Family::kData, RowKey(string.id, 0))) {
      take(0, *row);
    }
  } else if (last - first < (view.in_apply() ? 1 : kMaxLookedUpRows)) {
    std::string row;
    for (uint64_t number = first; number <= last; ++number) {
      if (view.Get(Family::kData, RowKey(string.id, number), &row)) take(number, row);
    }
  } else {
    const std::string begin = RowKey(string.id, first);
    auto it = view.NewIterator(Family::kData, begin, RowKey(string.id, last + 1));
    for (it->Seek(begin); it->Valid(); it->Next()) {
      take(ReadBig32(it->key().data() + sizeof string.id), it->value());
    }
  }
  view.CountMade(count);
}

void ReadRows(const View& view, const SpreadString& string, uint64_t offset, uint64_t count,
              std::string* out) {
  out->clear();
  if (count == 0) return;
  MemoryBudget::Expect(count);
  MemoryBudget::Require(2 * count);  // most callers copy it
  if (string.single_row() && count == string.length) {
    if (!view.Get(Family::kData, RowKey(string.id, 0), out)) out->assign(count, '\0');
    return;
  }
  out->reserve(count);
  VisitRows(view, string, offset, count, [&](uint64_t from, std::string_view bytes) {
    out->resize(from - offset, '\0');
    out->append(bytes);
  });
  out->resize(count, '\0');
}

// Reuses the id of the string that it replaces, so that there is nothing to reclaim.
SpreadString OverwriteRows(const WritableKey& key, std::string_view value) {
  Txn& txn = key.txn();
  const uint64_t row_bytes = value.size() <= kMaxPackedWhole ? kMaxPackedWhole : kWholeRowBytes;
  std::optional<SpreadString> old = key.found() != nullptr ? SpreadOf(*key.found()) : std::nullopt;
  if (!old || old->row_bytes != row_bytes || old->length > 8 * value.size()) {
    old = {txn.NewVersion(), row_bytes, 0};
  }
  for (uint64_t at = 0; at < std::max<uint64_t>(value.size(), old->length); at += row_bytes) {
    const std::string row = RowKey(old->id, at / row_bytes);
    if (at < value.size() && !IsZeros(value.substr(at, row_bytes))) {
      txn.Put(Family::kData, row, std::string(value.substr(at, row_bytes)));
    } else if (at < old->length) {
      txn.Delete(Family::kData, row);
    }
  }
  return {old->id, row_bytes, value.size()};
}

}  // namespace

std::string SpreadString::Encode() const {
  std::string payload(1, static_cast<char>(single_row() ? kSpread | kSingleRow : kSpread));
  PutBig64(&payload, id);
  PutVarint(&payload, row_bytes);
  PutVarint(&payload, length);
  return payload;
}

std::optional<SpreadString> SpreadString::Parse(std::string_view payload) {
  SpreadString string;
  uint8_t traits = 0;
  if (!TakeByte(&payload, &traits) || (traits & ~kSingleRow) != kSpread ||
      !TakeBig64(&payload, &string.id) || string.id == 0 ||
      !TakeVarint(&payload, &string.row_bytes) || string.row_bytes == 0 ||
      !TakeVarint(&payload, &string.length) || string.length > kMaxStringBytes ||
      !payload.empty() || string.single_row() != ((traits & kSingleRow) != 0)) {
    return std::nullopt;
  }
  return string;
}

uint64_t StringSize(const Record& record) {
  const std::optional<SpreadString> spread = SpreadOf(record);
  return spread ? spread->length : record.payload().size();
}

Result<String> String::Find(const View& view, int db, std::string_view key) {
  std::optional<Record> record = types::Find(view, db, key);
  if (!record) return Status::NotFound();
  if (record->header().type != Type::kString) return Status(Code::kWrongType);
  return String(view, std::move(*record));
}

std::string_view String::Read(uint64_t offset, uint64_t count) {
  const std::optional<SpreadString> spread = SpreadOf(record_);
  if (!spread) {
    const std::string_view bytes = record_.payload();
    return bytes.substr(std::min<uint64_t>(offset, bytes.size()), count);
  }
  offset = std::min(offset, spread->length);
  count = std::min(count, spread->length - offset);
  if (spread->single_row() && count == spread->length) {
    MemoryBudget::Require(2 * count);  // as ReadRows does
    row_ = view_->Pin(Family::kData, RowKey(spread->id, 0));
    return row_ != nullptr ? *row_ : read_.assign(count, '\0');
  }
  ReadRows(*view_, *spread, offset, count, &read_);
  return read_;
}

void String::Visit(const PieceVisitor& visit) {
  const std::optional<SpreadString> spread = SpreadOf(record_);
  if (!spread || spread->single_row() || spread->length == 0) return visit(0, Read());
  MemoryBudget::Expect(spread->length);
  MemoryBudget::Require(2 * spread->length);  // as ReadRows does
  static constexpr char kZeros[4096] = {};
  uint64_t at = 0;
  const auto visit_from = [&](uint64_t from, std::string_view bytes) {
    for (; at < from; at += sizeof kZeros)
      visit(at, {kZeros, std::min<size_t>(sizeof kZeros, from - at)});
    visit(from, bytes);
    at = from + bytes.size();
  };
  VisitRows(*view_, *spread, 0, spread->length, visit_from);
  visit_from(spread->length, "");
}

void PutString(WritableKey* key, std::string_view value, std::optional<int64_t> deadline_ms,
               StringForm form) {
  // A deadline that has passed leaves no key to find the rows by.
  const bool passed = key->txn().Expired(deadline_ms);
  if (value.size() >= kMinSingleRow && !passed &&
      key->txn().machine_version() >= engine::kPagedCollections) {
    return key->Put(Type::kString, StringForm::kSpread, deadline_ms,
                    OverwriteRows(*key, value).Encode());
  }
  if (value.size() <= kMaxPackedWhole || passed) {
    return key->Put(Type::kString, form, deadline_ms, value);
  }
  const SpreadString spread = {key->txn().NewVersion(), kWholeRowBytes, value.size()};
  WriteRows(key->txn(), spread, 0, value);
  key->Put(Type::kString, StringForm::kSpread, deadline_ms, spread.Encode());
}

void PutString(Txn& txn, int db, std::string_view key, std::string_view value,
               std::optional<int64_t> deadline_ms) {
  WritableKey target(txn, db, key);
  PutString(&target, value, deadline_ms);
}

void ChangeDeadline(WritableKey* key, std::optional<int64_t> deadline_ms) {
  Txn& txn = key->txn();
  const Header& header = key->found()->header();
  const std::string_view value = key->found()->payload();
  // State machine 11 moves a renewed string to rows, from which it is read more slowly. Later ones
  // move it back.
  const std::optional<SpreadString> moved = SpreadOf(*key->found());
  if (moved && txn.machine_version() >= engine::kPackedRenewals &&
      moved->length < (moved->single_row() ? kMinSingleRow : kMaxPackedEdited + 1)) {
    return PutString(key, String(txn, *key->found()).Read(), deadline_ms);
  }
  if (header.type != Type::kString || value.size() < kMinRenewedBytes || !header.deadline_ms ||
      txn.machine_version() != engine::kSmallWrites || value.starts_with("HYLL") ||
      txn.Expired(deadline_ms)) {
    return key->SetDeadline(deadline_ms);
  }
  // A string that was changed in part gets the rows that further changes keep.
  const bool edited = header.form == StringForm::kRaw;
  const SpreadString spread = {txn.NewVersion(), edited ? kEditedRowBytes : kMaxPackedWhole,
                               value.size()};
  WriteRows(txn, spread, 0, value);
  key->Put(Type::kString, StringForm::kSpread, deadline_ms, spread.Encode());
}

Result<WritableString> WritableString::Open(Txn& txn, int db, std::string_view key) {
  WritableString string(txn, db, key);
  const Record* found = string.found();
  if (found == nullptr) return string;
  if (found->header().type != Type::kString) return Status(Code::kWrongType);
  if (const std::optional<SpreadString> spread = SpreadOf(*found)) {
    string.spread_ = *spread;
    // Like a packed string, it is split into small rows when it is first changed.
    if (spread->single_row()) {
      ReadRows(txn, *spread, 0, spread->length, &string.value_);
      string.spread_.id = 0;
    }
  } else {
    string.value_ = found->payload();
    string.spread_.length = string.value_.size();
  }
  return string;
}

std::string_view WritableString::Read(uint64_t offset, uint64_t count) {
  offset = std::min(offset, size());
  count = std::min(count, size() - offset);
  if (!is_spread()) return std::string_view(value_).substr(offset, count);
  if (!IsInOpenRow(offset, count)) {
    CloseRow();
    if (key_.txn().machine_version() >= engine::kOpenRows) open_row_ = offset / spread_.row_bytes;
    if (!IsInOpenRow(offset, count)) {
      open_row_.reset();
      ReadRows(key_.txn(), spread_, offset, count, &value_);
      return value_;
    }
    if (!key_.txn().Get(Family::kData, RowKey(spread_.id, *open_row_), &row_)) row_.clear();
  }
  value_.assign(row_, std::min<uint64_t>(offset % spread_.row_bytes, row_.size()), count);
  value_.resize(count, '\0');
  return value_;
}

bool WritableString::IsInOpenRow(uint64_t offset, uint64_t count) const {
  return open_row_ == offset / spread_.row_bytes &&
         offset % spread_.row_bytes + count <= spread_.row_bytes;
}

void WritableString::CloseRow() {
  if (std::exchange(row_changed_, false)) {
    key_.txn().Put(Family::kData, RowKey(spread_.id, *open_row_), std::move(row_));
  }
  open_row_.reset();
}

void WritableString::GrowTo(uint64_t size) {
  CHECK_LE(size, kMaxStringBytes);
  spread_.length = std::max(size, this->size());
  if (!is_spread() && this->size() > kMaxPackedEdited) {
    spread_.id = key_.txn().NewVersion();
    spread_.row_bytes = kEditedRowBytes;
    WriteRows(key_.txn(), spread_, 0, value_);
  }
  if (!is_spread()) value_.resize(this->size(), '\0');
}

void WritableString::Write(uint64_t offset, std::string_view bytes) {
  GrowTo(offset + bytes.size());
  if (is_spread() && IsInOpenRow(offset, bytes.size())) {
    const uint64_t at = offset % spread_.row_bytes;
    row_.resize(std::max<size_t>(row_.size(), at + bytes.size()), '\0');
    row_.replace(at, bytes.size(), bytes);
    row_changed_ = true;
  } else if (is_spread()) {
    CloseRow();
    WriteRows(key_.txn(), spread_, offset, bytes);
  } else {
    CHECK_LE(offset + bytes.size(), value_.size());
    std::copy(bytes.begin(), bytes.end(), value_.begin() + static_cast<ptrdiff_t>(offset));
  }
}

void WritableString::Save(StringForm form) {
  const std::optional<int64_t> deadline_ms =
      found() != nullptr ? found()->header().deadline_ms : std::nullopt;
  if (!is_spread()) return key_.Put(Type::kString, form, deadline_ms, value_);
  CloseRow();
  key_.Put(Type::kString, StringForm::kSpread, deadline_ms, spread_.Encode());
}

Status CheckString(const View& view, const SpreadString& string) {
  const std::string begin = ElementPrefix(Family::kData, string.id);
  auto it = view.NewIterator(Family::kData, begin, engine::PrefixEnd(begin));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    std::string_view rest = it->key().substr(begin.size());
    uint32_t number = 0;
    if (!TakeBig32(&rest, &number) || !rest.empty() || it->value().size() > string.row_bytes ||
        number * string.row_bytes + it->value().size() > string.length) {
      return Status::Corruption("bytes that are no part of the string");
    }
  }
  return Status::Ok();
}

}  // namespace metastore::types
