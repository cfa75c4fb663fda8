#include "rdb/value_reader.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <optional>
#include <utility>

#include "base/parse.h"
#include "rdb/foreign_values.h"
#include "rdb/module_codec.h"
#include "rdb/rdb_format.h"
#include "types/core/module_type.h"
#include "types/string_value.h"

namespace metastore::rdb {
namespace {

using types::Type;

constexpr std::string_view kInvalidScore = "a score that is not a number";
constexpr std::string_view kInvalidDeadline = "an invalid expiry time of a field";

// What Decoder::Spend is charged for the rows that an element becomes.
uint64_t RowBytes(Type type) {
  if (type == Type::kZset) return 192;
  return type == Type::kList || type == Type::kSet ? 64 : 0;
}

std::optional<Type> ModuleTypeNamed(std::string_view name) {
  for (auto number = static_cast<uint8_t>(types::kFirstModuleType);
       Type{number} <= types::kLastModuleType; ++number) {
    const Type type{number};
    if (FindModuleCodec(type) != nullptr && types::TypeName(type) == name) return type;
  }
  return std::nullopt;
}

}  // namespace

ValueReader::ValueReader(Decoder* decoder, const Options& options, Emit emit)
    : decoder_(*decoder),
      in_(decoder->in()),
      options_(options),
      back_lengths_(options.machine_version >= engine::kMigration ? BackLengths::kShortest
                                                                  : BackLengths::kPadded),
      emit_(std::move(emit)),
      has_valkey_types_(options.rdb_version >= kValkey9Version) {}

bool ValueReader::Read(uint8_t type) {
  ClearPiece();
  piece_.number = 0;
  piece_.listpack_set = type == kRdbSetListpack;
  inline_ = Inline::kNothing;
  unsupported_.clear();
  corrected_counters_ = false;
  if (!IsKnown(type)) return FailUnknownType(type);
  if (!ReadValue(type)) return false;
  const bool is_empty = piece_.number == 0 && piece_.elements.empty() && !piece_.totals;
  return is_empty || EndPiece(true);
}

bool ValueReader::IsKnown(uint8_t type) const {
  if (has_valkey_types_) return type <= kRdbValkeyHashDeadlines;
  if (type == kRdbValkeyHashDeadlines || type == kRdbEarlyHashListpackDeadlines) {
    return is_tolerant();
  }
  return options_.machine_version >= engine::kMigration ||
         (type < kRdbStream4 && type != kRdbModule);
}

bool ValueReader::FailUnknownType(uint8_t type) {
  met_unknown_type_ = true;
  return decoder_.Fail("the unknown type " + std::to_string(type));
}

bool ValueReader::ReadValue(uint8_t type) {
  switch (type) {
    case kRdbString:
      return ReadString();
    case kRdbList:
      return ReadCounted(Type::kList, [this] { return TakeElement(); });
    case kRdbListZiplist:
      return ReadCompact(Type::kList, Form::kZiplist);
    case kRdbListQuicklist:
      return ReadCounted(Type::kList, [this] { return ReadCompact(Type::kList, Form::kZiplist); });
    case kRdbListQuicklist2:
      return ReadCounted(Type::kList, [this] { return TakeListNode(); });
    case kRdbSet:
      return ReadCounted(Type::kSet, [this] { return TakeElement(); });
    case kRdbSetIntset:
      return ReadCompact(Type::kSet, Form::kIntset);
    case kRdbSetListpack:
      return ReadCompact(Type::kSet, Form::kListpack);
    case kRdbZset:
      return ReadCounted(Type::kZset, [this] { return TakeElement() && TakeTextScore(); });
    case kRdbZset2:
      return ReadCounted(Type::kZset, [this] { return TakeElement() && TakeBinaryScore(); });
    case kRdbZsetZiplist:
      return ReadCompact(Type::kZset, Form::kZiplist, Inline::kScores);
    case kRdbZsetListpack:
      return ReadCompact(Type::kZset, Form::kListpack, Inline::kScores);
    case kRdbHash:
      return ReadCounted(Type::kHash, [this] { return TakeField(); });
    case kRdbHashZipmap:
      return ReadCompact(Type::kHash, Form::kZipmap);
    case kRdbHashZiplist:
      return ReadCompact(Type::kHash, Form::kZiplist);
    case kRdbHashListpack:
      return ReadCompact(Type::kHash, Form::kListpack);
    case kRdbHashDeadlines:
      return ReadRedisFieldDeadlines();
    case kRdbHashListpackDeadlines:
      return in_.Skip(8) && ReadCompact(Type::kHash, Form::kListpack, Inline::kDeadlines);
    case kRdbEarlyHashListpackDeadlines:
      return ReadCompact(Type::kHash, Form::kListpack, Inline::kDeadlines);
    case kRdbValkeyHashDeadlines:
      // Redis had no field TTLs before this version, so older labels come from Valkey.
      if (!has_valkey_types_ && options_.rdb_version >= kFieldDeadlinesVersion) {
        return ReadCounted(Type::kHash, [this] { return TakeEarlyRedisField(); });
      }
      return ReadCounted(Type::kHash, [this] { return TakeField() && TakeValkeyFieldDeadline(); });
    case kRdbStream1:
    case kRdbStream2:
    case kRdbStream3:
    case kRdbStream4:
    case kRdbStream5:
      return ReadStream(type);
    case kRdbModule:
      return ReadModuleValue();
    case kRdbArray:
      unsupported_ = "array";
      return SkipArray(decoder_);
    default:
      return FailUnknownType(type);
  }
}

bool ValueReader::ReadString() {
  piece_.type = Type::kString;
  // A first piece above types::kMaxPackedWhole gives the string the same rows as SET does.
  const uint64_t piece_bytes = 2 * options_.piece_bytes;
  StringHeader header;
  if (!decoder_.Header(&header)) return false;
  if (decoder_.is_payload() || header.size <= piece_bytes) {
    std::string_view value;
    if (!decoder_.Body(header, &value)) return false;
    piece_.elements.push_back(decoder_.Keep(value));
    return true;
  }
  if (header.size > types::kMaxStringBytes) {
    unsupported_ = "string of more than 512 MB";
    return in_.Skip(header.stored_size);
  }
  return decoder_.StreamBody(header, [&](Input& body) {
    for (std::string_view part; body.Take(std::min(piece_bytes, body.left()), &part);) {
      piece_.elements.push_back(decoder_.Keep(part));
      if (body.left() == 0) return true;
      if (!EndPiece(false)) break;
    }
    return false;
  });
}

bool ValueReader::ReadModuleValue() {
  uint64_t encoded_id = 0;
  if (!decoder_.Length(&encoded_id)) return false;
  const ModuleId id = ModuleId::Decode(encoded_id);
  std::string description = "module type " + id.name;
  const std::optional<Type> type = ModuleTypeNamed(id.name);
  if (type && options_.machine_version >= engine::kBoundedWork) {
    piece_.type = *type;
    ModuleReader fields(&decoder_, options_.piece_bytes, options_.machine_version,
                        [this](std::string_view element) {
                          if (!SplitIfFull() || !Charge(kElementBytes + element.size()))
                            return false;
                          piece_.elements.push_back(decoder_.storage().Copy(element));
                          return true;
                        });
    if (FindModuleCodec(*type)->Read(id.version, fields)) return fields.End();
    if (fields.unsupported().empty()) return false;
    description += " " + fields.unsupported();
    if (piece_.number > 0) return decoder_.Fail("the unsupported " + description);
    ClearPiece();
  }
  if (!SkipModuleFields(decoder_, "the module type " + id.name)) return false;
  unsupported_ = std::move(description);
  return true;
}

bool ValueReader::ReadCounted(Type type, const std::function<bool()>& read_one) {
  piece_.type = type;
  uint64_t count = 0;
  if (!decoder_.Count(&count)) return false;
  for (; count > 0; --count) {
    if (!SplitIfFull() || !read_one()) return false;
  }
  return true;
}

bool ValueReader::ReadCompact(Type type, Form form, Inline numbers) {
  piece_.type = type;
  inline_ = numbers;
  return decoder_.WithString(options_.piece_bytes, [this, form](Input& body) {
    CompactReader reader(form, &body, back_lengths_);
    const size_t tuple = TupleSize();
    for (std::string_view element; reader.Next(&element);) {
      if (full() && piece_.elements.size() % tuple == 0 && !EndPiece(false)) return false;
      if (!AddElement(element)) return false;
    }
    return (reader.finished() && piece_.elements.size() % tuple == 0) ||
           decoder_.Fail("an invalid " + std::string(FormName(form)));
  });
}

size_t ValueReader::TupleSize() const {
  return (piece_.type == Type::kHash ? 2 : 1) + (inline_ == Inline::kNothing ? 0 : 1);
}

bool ValueReader::AddElement(std::string_view element) {
  if (!Charge(kElementBytes + element.size())) return false;
  piece_.elements.push_back(decoder_.Keep(element));
  return true;
}

bool ValueReader::TakeElement() {
  std::string_view element;
  return decoder_.String(&element) && AddElement(element);
}

bool ValueReader::TakeField() {
  const bool has_name = TakeElement();
  return has_name && TakeElement();
}

bool ValueReader::TakeListNode() {
  uint64_t container = 0;
  if (!decoder_.Length(&container)) return false;
  if (container == kPlainNode) return TakeElement();
  if (container == kPackedNode) return ReadCompact(Type::kList, Form::kListpack);
  return decoder_.Fail("an invalid list node");
}

bool ValueReader::TakeBinaryScore() {
  uint64_t bits = 0;
  if (!in_.Little(8, &bits)) return false;
  piece_.scores.push_back(std::bit_cast<double>(bits));
  return true;
}

bool ValueReader::TakeTextScore() {
  constexpr uint8_t kNan = 253, kInfinity = 254;
  uint8_t size = 0;
  if (!in_.Byte(&size)) return false;
  double& score = piece_.scores.emplace_back(size == kInfinity ? HUGE_VAL : -HUGE_VAL);
  if (size > kNan) return true;
  std::string_view text;
  return (size != kNan && in_.Take(size, &text) && ParseDouble(text, &score)) ||
         decoder_.Fail(kInvalidScore);
}

// Deadlines are counted from the earliest one, starting at 1.
bool ValueReader::ReadRedisFieldDeadlines() {
  int64_t earliest_ms = 0;
  if (!TakeTime(&earliest_ms)) return false;
  return ReadCounted(Type::kHash, [this, earliest_ms] {
    uint64_t after = 0;
    if (!decoder_.Length(&after) || !TakeField()) return false;
    if (after > static_cast<uint64_t>(INT64_MAX - earliest_ms))
      return decoder_.Fail(kInvalidDeadline);
    piece_.deadlines_ms.push_back(after == 0 ? 0 : earliest_ms + static_cast<int64_t>(after - 1));
    return true;
  });
}

bool ValueReader::TakeEarlyRedisField() {
  uint64_t deadline_ms = 0;
  if (!decoder_.Length(&deadline_ms) || !TakeField()) return false;
  if (deadline_ms > INT64_MAX) return decoder_.Fail(kInvalidDeadline);
  piece_.deadlines_ms.push_back(static_cast<int64_t>(deadline_ms));
  return true;
}

bool ValueReader::TakeValkeyFieldDeadline() {
  int64_t deadline_ms = 0;
  if (!in_.SignedLittle(8, &deadline_ms) || deadline_ms < -1)
    return decoder_.Fail(kInvalidDeadline);
  piece_.deadlines_ms.push_back(deadline_ms == -1 ? 0 : std::max<int64_t>(deadline_ms, 1));
  return true;
}

bool ValueReader::TakeTime(int64_t* time_ms) {
  return (in_.SignedLittle(8, time_ms) && *time_ms >= 0) || decoder_.Fail("a negative time");
}

// Moves the last element of each tuple to the scores or deadlines.
bool ValueReader::ExtractNumbers() {
  std::vector<std::string_view>& elements = piece_.elements;
  const size_t tuple = TupleSize();
  size_t kept = 0;
  for (size_t i = 0; i < elements.size(); ++i) {
    if ((i + 1) % tuple != 0) {
      elements[kept++] = elements[i];
    } else if (inline_ == Inline::kScores) {
      if (!ParseDouble(elements[i], &piece_.scores.emplace_back()))
        return decoder_.Fail(kInvalidScore);
    } else {
      int64_t& deadline_ms = piece_.deadlines_ms.emplace_back();
      if (!ParseInt64(elements[i], &deadline_ms) || deadline_ms < 0)
        return decoder_.Fail(kInvalidDeadline);
    }
  }
  elements.resize(kept);
  return true;
}

bool ValueReader::EndPiece(bool last) {
  if (inline_ != Inline::kNothing && !ExtractNumbers()) return false;
  for (double score : piece_.scores) {
    if (std::isnan(score)) return decoder_.Fail(kInvalidScore);
  }
  if (!decoder_.Spend(RowBytes(piece_.type) * piece_.elements.size())) return false;
  if (!HasDistinctNames(piece_)) return decoder_.Fail("a duplicate member, field or group");
  piece_.last = last;
  if (!emit_(piece_)) return false;
  ++piece_.number;
  if (!last) ClearPiece();
  return true;
}

void ValueReader::ClearPiece() {
  piece_.ClearContents();
  decoder_.storage().Clear();
  bytes_ = 0;
}

}  // namespace metastore::rdb
