#include "types/bitmap.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <string>
#include <utility>

#include "base/algorithms/byte_kernels.h"
#include "base/check.h"
#include "base/memory_budget.h"

namespace metastore::types {

using engine::Txn;
using engine::View;

namespace {

constexpr size_t kWordBytes = sizeof(uint64_t);

uint64_t LoadWord(const char* bytes) {
  uint64_t word;
  std::memcpy(&word, bytes, kWordBytes);
  return word;
}

uint8_t ByteAt(std::string_view value, uint64_t position) {
  return position < value.size() ? static_cast<uint8_t>(value[position]) : 0;
}

// --- counting and finding ------------------------------------------------------------------------

// Bits of a value, both included and within it.
struct Bits {
  uint64_t first = 0;
  uint64_t last = 0;
};

// The range as Redis cuts it to the value; none when nothing is left.
std::optional<Bits> Clamp(uint64_t size, const BitRange& range) {
  const int64_t per_unit = range.unit == BitUnit::kByte ? 8 : 1;
  const int64_t total = static_cast<int64_t>(size) * 8 / per_unit;
  int64_t start = range.start;
  int64_t end = range.end;
  if (start < 0) start = std::max<int64_t>(start + total, 0);
  if (end < 0) end = std::max<int64_t>(end + total, 0);
  end = std::min(end, total - 1);
  if (start > end) return std::nullopt;
  return Bits{static_cast<uint64_t>(start * per_unit),
              static_cast<uint64_t>(end * per_unit + per_unit - 1)};
}

// Calls visit(first byte, bytes) for the bytes that hold these bits, a long string's piece by
// piece, until it returns false.
template <class Visitor>
void ForEachPiece(String* value, const Bits& bits, const Visitor& visit) {
  constexpr uint64_t kPieceBytes = 256 << 10;
  const uint64_t end = bits.last / 8 + 1;
  for (uint64_t at = bits.first / 8; at < end; at += kPieceBytes) {
    if (!visit(at, value->Read(at, std::min(kPieceBytes, end - at)))) return;
  }
}

// The first byte of a piece that has such a bit, from `at` on; its size when none has.
size_t FindByte(std::string_view piece, bool bit, size_t at) {
  const uint64_t without = bit ? 0 : ~uint64_t{0};
  while (at + kWordBytes <= piece.size() && LoadWord(piece.data() + at) == without) {
    at += kWordBytes;
  }
  while (at < piece.size() && ByteAt(piece, at) == static_cast<uint8_t>(without)) ++at;
  return at;
}

}  // namespace

bool BitAt(String* value, uint64_t offset) {
  return (ByteAt(value->Read(offset / 8, 1), 0) >> (7 - offset % 8) & 1) != 0;
}

uint64_t CountBits(String* value, const BitRange& range) {
  const std::optional<Bits> bits = Clamp(value->size(), range);
  if (!bits) return 0;
  uint64_t count = 0;
  ForEachPiece(value, *bits, [&](uint64_t begin, std::string_view piece) {
    count += BestByteKernels().count_ones(piece);
    // What the first and the last byte hold outside the range.
    if (begin == bits->first / 8) {
      const unsigned before = ByteAt(piece, 0) & ~(0xffu >> bits->first % 8);
      count -= static_cast<uint64_t>(std::popcount(before));
    }
    if (begin + piece.size() == bits->last / 8 + 1) {
      const unsigned after = ByteAt(piece, piece.size() - 1) & 0x7fu >> bits->last % 8;
      count -= static_cast<uint64_t>(std::popcount(after));
    }
    return true;
  });
  return count;
}

bool IsEmptyRange(const String& value, const BitRange& range) {
  return !Clamp(value.size(), range).has_value();
}

std::optional<uint64_t> FindBit(String* value, bool bit, const BitRange& range) {
  const std::optional<Bits> bits = Clamp(value->size(), range);
  if (!bits) return std::nullopt;
  std::optional<uint64_t> found;
  ForEachPiece(value, *bits, [&](uint64_t begin, std::string_view piece) {
    // Of the first byte some bits may lie before the range.
    unsigned mask = begin == bits->first / 8 ? 0xffu >> bits->first % 8 : 0xffu;
    for (size_t at = 0; at < piece.size(); ++at, mask = 0xff) {
      if (mask == 0xff) at = FindByte(piece, bit, at);
      if (at == piece.size()) break;
      const unsigned byte = bit ? ByteAt(piece, at) : ~static_cast<unsigned>(ByteAt(piece, at));
      if ((byte & mask) == 0) continue;
      found = (begin + at) * 8 +
              static_cast<uint64_t>(std::countl_zero(static_cast<uint8_t>(byte & mask)));
      return false;
    }
    return true;
  });
  if (found && *found > bits->last) return std::nullopt;
  return found;
}

// --- writing -------------------------------------------------------------------------------------

namespace {

// A string open for changes to its bits. What has been is raw, also when no bit changed.
class OpenBits {
 public:
  // Grows the string to `bytes`. kWrongType, kStringTooLong.
  static Result<OpenBits> Open(Txn& txn, int db, std::string_view key, uint64_t bytes) {
    Result<WritableString> string = WritableString::Open(txn, db, key);
    if (!string.ok()) return string.status();
    if (bytes > kMaxStringBytes) return Status(Code::kStringTooLong);
    OpenBits bits(std::move(*string));
    if (bytes > bits.string_.size()) {
      bits.string_.GrowTo(bytes);
      bits.changed_ = true;
    }
    return bits;
  }

  std::string_view Read(uint64_t offset, uint64_t count) { return string_.Read(offset, count); }
  void Write(uint64_t offset, std::string_view bytes) {
    if (string_.Read(offset, bytes.size()) == bytes) return;
    string_.Write(offset, bytes);
    changed_ = true;
  }

  bool changed() const { return changed_; }

  void Save() {
    const Record* found = string_.found();
    if (changed_ || found == nullptr || found->header().form < StringForm::kRaw) string_.Save();
  }

 private:
  explicit OpenBits(WritableString string) : string_(std::move(string)) {}

  WritableString string_;
  bool changed_ = false;  // has other bits, or more
};

}  // namespace

Result<bool> SetBit(Txn& txn, int db, std::string_view key, uint64_t offset, bool bit) {
  CHECK_LT(offset, kMaxBits);
  Result<OpenBits> bits = OpenBits::Open(txn, db, key, offset / 8 + 1);
  if (!bits.ok()) return bits.status();
  const unsigned mask = 0x80u >> offset % 8;
  const unsigned byte = ByteAt(bits->Read(offset / 8, 1), 0);
  const char changed = static_cast<char>(bit ? byte | mask : byte & ~mask);
  bits->Write(offset / 8, {&changed, 1});
  bits->Save();
  if (bits->changed()) txn.events().Notify(engine::kNotifyString, "setbit", db, key);
  return (byte & mask) != 0;
}

namespace {

// See ByteKernels::combine.
unsigned TruthOf(BitOperation operation) {
  switch (operation) {
    case BitOperation::kAnd:
    case BitOperation::kAndOr:
      return 0b1000;
    case BitOperation::kOr:
      return 0b1110;
    case BitOperation::kXor:
      return 0b0110;
    case BitOperation::kNot:
      return 0b0101;
    case BitOperation::kDiff:
      return 0b0100;
    case BitOperation::kDiff1:
      return 0b0010;
    case BitOperation::kOne:
      break;
  }
  CHECK_MSG(false, "an unknown operation on bits");
}

// Combines *a with the zeros that follow an operand of this size.
void CombineWithRest(BitOperation operation, std::string* a, size_t size) {
  static constexpr char kZeros[4096] = {};
  if ((TruthOf(operation) & 0b0101) == 0b0100) return;  // zeros change nothing
  for (size_t at = size; at < a->size(); at += sizeof kZeros) {
    BestByteKernels().combine(TruthOf(operation), a->data() + at,
                              {kZeros, std::min(sizeof kZeros, a->size() - at)});
  }
}

// `once` has the bits that were set in exactly one source so far, and `twice` those set in more.
void CountInto(char* once, char* twice, std::string_view source) {
  constexpr size_t kPieceBytes = 4096;
  const auto combine = BestByteKernels().combine;
  for (size_t at = 0; at < source.size(); at += kPieceBytes) {
    const std::string_view piece = source.substr(at, kPieceBytes);
    std::string again(piece);
    combine(TruthOf(BitOperation::kAnd), again.data(), {once + at, piece.size()});
    combine(TruthOf(BitOperation::kOr), twice + at, again);
    combine(TruthOf(BitOperation::kOr), once + at, piece);
    combine(TruthOf(BitOperation::kDiff), once + at, {twice + at, piece.size()});
  }
}

}  // namespace

Result<uint64_t> CombineBits(Txn& txn, int db, BitOperation operation, std::string_view target,
                             std::span<const std::string_view> sources) {
  CHECK(!sources.empty());
  CHECK(operation != BitOperation::kNot || sources.size() == 1);
  const bool with_union = operation == BitOperation::kDiff1 || operation == BitOperation::kAndOr;
  const uint64_t buffers = with_union || operation == BitOperation::kOne ? 2 : 1;
  std::string result, united;
  size_t longest = 0;
  for (size_t i = 0; i < sources.size(); ++i) {
    Result<String> source = String::Find(txn, db, sources[i]);
    if (!source.ok() && source.code() != Code::kNotFound) return source.status();
    const size_t size = source.ok() ? source->size() : 0;
    // The first source is ORed into zeros, and so are all that are united.
    const bool copies = with_union || (i == 0 && operation != BitOperation::kNot);
    const BitOperation step = copies ? BitOperation::kOr : operation;
    std::string& into = with_union && i > 0 ? united : result;
    const auto combine = [&](uint64_t at, std::string_view piece) {
      if (into.size() < size) into.resize(size, '\0');
      if (operation != BitOperation::kOne) {
        return BestByteKernels().combine(TruthOf(step), into.data() + at, piece);
      }
      united.resize(result.size(), '\0');
      CountInto(result.data() + at, united.data() + at, piece);
    };
    if (source.ok()) source->Visit(combine);
    if (size > longest) MemoryBudget::Hold(buffers * (size - std::exchange(longest, size)));
    if (operation != BitOperation::kOne) CombineWithRest(step, &into, size);
  }
  if (with_union) {
    result.resize(longest, '\0');
    BestByteKernels().combine(TruthOf(operation), result.data(), united);
    CombineWithRest(operation, &result, united.size());
  }
  WritableKey key(txn, db, target);
  if (result.empty()) {
    key.Delete();
  } else {
    PutString(&key, result, std::nullopt, StringForm::kRaw);
  }
  return result.size();
}

// --- fields --------------------------------------------------------------------------------------

namespace {

// Room for a field of 64 bits that begins within a byte.
using Wide = unsigned __int128;
using SignedWide = __int128;

uint64_t LowBits(uint64_t value, int bits) {
  return bits == 64 ? value : value & ((1ull << bits) - 1);
}

// The bytes that hold a field.
struct FieldPlace {
  FieldPlace(uint64_t offset, int bits) {
    const uint64_t last = offset + static_cast<uint64_t>(bits) - 1;
    begin = offset / 8;
    bytes = last / 8 - begin + 1;
    shift = static_cast<int>(7 - last % 8);
  }
  uint64_t begin;
  uint64_t bytes;
  int shift;  // of the field within them
};

// The bytes as a number; those that the string lacks are zeros.
template <class Value>
Wide LoadBytes(Value* value, const FieldPlace& place) {
  const std::string_view there = value->Read(place.begin, place.bytes);
  Wide bytes = 0;
  for (uint64_t i = 0; i < place.bytes; ++i) bytes = bytes << 8 | ByteAt(there, i);
  return bytes;
}

template <class Value>
uint64_t LoadField(Value* value, uint64_t offset, int bits) {
  const FieldPlace place(offset, bits);
  return LowBits(static_cast<uint64_t>(LoadBytes(value, place) >> place.shift), bits);
}

void StoreField(OpenBits* target, uint64_t offset, int bits, uint64_t field) {
  const FieldPlace place(offset, bits);
  const Wide mask = Wide{LowBits(~uint64_t{0}, bits)} << place.shift;
  Wide bytes = (LoadBytes(target, place) & ~mask) | Wide{LowBits(field, bits)} << place.shift;
  std::string stored(place.bytes, '\0');
  for (uint64_t i = place.bytes; i-- > 0; bytes >>= 8) {
    stored[i] = static_cast<char>(static_cast<uint8_t>(bytes));
  }
  target->Write(place.begin, stored);
}

// A field's bits as the number that they stand for.
int64_t NumberOf(const BitfieldOperation& operation, uint64_t field) {
  if (!operation.is_signed) return static_cast<int64_t>(field);
  const int unused = 64 - operation.bits;
  return static_cast<int64_t>(field << unused) >> unused;
}

// The number to store, in so far as the field and the overflow rule can hold it.
std::optional<int64_t> Fit(const BitfieldOperation& operation, SignedWide wanted) {
  const int magnitude_bits = operation.is_signed ? operation.bits - 1 : operation.bits;
  const SignedWide max = (SignedWide{1} << magnitude_bits) - 1;
  const SignedWide min = operation.is_signed ? -max - 1 : 0;
  if (wanted >= min && wanted <= max) return static_cast<int64_t>(wanted);
  switch (operation.overflow) {
    case BitfieldOverflow::kFail:
      return std::nullopt;
    case BitfieldOverflow::kWrap:
      return NumberOf(operation, LowBits(static_cast<uint64_t>(wanted), operation.bits));
    case BitfieldOverflow::kSaturate: {
      // Redis compares the distance to the maximum as 64 bits first: a number so low that the
      // distance does not fit counts as too high.
      const bool too_far = operation.kind == BitfieldOperation::Kind::kSet && operation.is_signed &&
                           operation.bits < 64 && max - wanted > INT64_MAX;
      return static_cast<int64_t>(wanted > max || too_far ? max : min);
    }
  }
  CHECK_MSG(false, "an unknown overflow rule");
}

SignedWide Wanted(const BitfieldOperation& operation, int64_t old) {
  if (operation.kind == BitfieldOperation::Kind::kIncrement) {
    return SignedWide{old} + operation.operand;
  }
  if (operation.is_signed) return operation.operand;
  return static_cast<SignedWide>(static_cast<uint64_t>(operation.operand));
}

}  // namespace

Result<BitfieldResults> ReadBitfield(const View& view, int db, std::string_view key,
                                     std::span<const BitfieldOperation> operations) {
  Result<String> found = String::Find(view, db, key);
  if (!found.ok() && found.code() != Code::kNotFound) return found.status();
  BitfieldResults results;
  results.reserve(operations.size());
  for (const BitfieldOperation& operation : operations) {
    CHECK(operation.kind == BitfieldOperation::Kind::kGet);
    const uint64_t field = found.ok() ? LoadField(&*found, operation.offset, operation.bits) : 0;
    results.push_back(NumberOf(operation, field));
  }
  return results;
}

Result<BitfieldResults> ApplyBitfield(Txn& txn, int db, std::string_view key,
                                      std::span<const BitfieldOperation> operations) {
  uint64_t end = 0;
  for (const BitfieldOperation& operation : operations) {
    if (operation.kind == BitfieldOperation::Kind::kGet) continue;
    end = std::max(end, operation.offset + static_cast<uint64_t>(operation.bits));
  }
  if (end == 0) return ReadBitfield(txn, db, key, operations);

  Result<OpenBits> bits = OpenBits::Open(txn, db, key, (end + 7) / 8);
  if (!bits.ok()) return bits.status();
  BitfieldResults results;
  results.reserve(operations.size());
  bool stored_any = false;
  for (const BitfieldOperation& operation : operations) {
    const int64_t old = NumberOf(operation, LoadField(&*bits, operation.offset, operation.bits));
    std::optional<int64_t> result = old;
    if (operation.kind != BitfieldOperation::Kind::kGet) {
      const std::optional<int64_t> stored = Fit(operation, Wanted(operation, old));
      if (stored) {
        StoreField(&*bits, operation.offset, operation.bits, static_cast<uint64_t>(*stored));
        stored_any = true;
      }
      if (!stored || operation.kind == BitfieldOperation::Kind::kIncrement) result = stored;
    }
    results.push_back(result);
  }
  bits->Save();
  // A string that only grew, since no field fitted, is not told, as in Redis.
  if (stored_any && bits->changed()) {
    txn.events().Notify(engine::kNotifyString, "setbit", db, key);
  }
  return results;
}

}  // namespace metastore::types
