#include "features/json/rdb/cbor.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/memory_budget.h"
#include "features/json/limits.h"
#include "features/json/number.h"
#include "features/json/text.h"

namespace metastore::json {
namespace {

enum class CborMajor : uint8_t { kUnsigned, kNegative, kBytes, kText, kArray, kMap, kTag, kSimple };

// The start of an item.
struct CborHead {
  // Values of `info`.
  static constexpr uint8_t kFalse = 20, kTrue = 21, kNull = 22;
  static constexpr uint8_t kOneByte = 24, kTwoBytes = 25, kEightBytes = 27, kIndefinite = 31;

  bool is_indefinite() const { return info == kIndefinite; }
  bool is_break() const { return major == CborMajor::kSimple && is_indefinite(); }
  // Of the argument, if `info` is from kOneByte to kEightBytes.
  size_t width() const { return size_t{1} << (info - kOneByte); }

  CborMajor major = CborMajor::kUnsigned;
  uint8_t info = 0;
  uint64_t argument = 0;
};

struct TypedArray {
  enum Element : uint8_t { kUnsigned, kSigned, kFloat, kBrainFloat };

  uint64_t tag;
  Element element;
  size_t width;
};

constexpr TypedArray kTypedArrays[] = {
    {64, TypedArray::kUnsigned, 1}, {69, TypedArray::kUnsigned, 2},
    {70, TypedArray::kUnsigned, 4}, {71, TypedArray::kUnsigned, 8},
    {72, TypedArray::kSigned, 1},   {77, TypedArray::kSigned, 2},
    {78, TypedArray::kSigned, 4},   {79, TypedArray::kSigned, 8},
    {84, TypedArray::kFloat, 2},    {85, TypedArray::kFloat, 4},
    {86, TypedArray::kFloat, 8},    {65536, TypedArray::kBrainFloat, 2},
};

// IEEE 754 of 2, 4 or 8 bytes. Widening is exact.
double FloatOfBits(uint64_t bits, size_t width) {
  if (width == 8) return std::bit_cast<double>(bits);
  if (width == 4) return std::bit_cast<float>(static_cast<uint32_t>(bits));
  const uint64_t exponent = bits >> 10 & 31, fraction = bits & 1023;
  if (exponent == 31) return HUGE_VAL;
  const uint64_t units = exponent == 0 ? fraction : (1024 + fraction) << (exponent - 1);
  return static_cast<double>(units) * ((bits & 0x8000) != 0 ? -0x1p-24 : 0x1p-24);
}

class CborDecoder {
 public:
  explicit CborDecoder(rdb::Input* in) : in_(*in) {}

  Result<std::string> Run() {
    CborHead head;
    RETURN_IF_ERROR(TakeHead(&head));
    RETURN_IF_ERROR(AppendItem(head, 0));
    return std::move(text_);
  }

 private:
  static Status Malformed() { return Status::Corruption("invalid CBOR"); }
  static Status NotJson(const std::string& what) { return Status::InvalidArgument(what); }

  Status TakeHead(CborHead* head) {
    uint8_t byte = 0;
    if (!in_.Byte(&byte)) return Malformed();
    *head = {static_cast<CborMajor>(byte >> 5), static_cast<uint8_t>(byte & 31), byte & 31u};
    if (head->info < CborHead::kOneByte) return Status::Ok();
    const bool may_be_indefinite =
        head->major >= CborMajor::kBytes && head->major != CborMajor::kTag;
    const bool is_valid = head->info <= CborHead::kEightBytes
                              ? in_.Big(head->width(), &head->argument)
                              : head->is_indefinite() && may_be_indefinite;
    return is_valid ? Status::Ok() : Malformed();
  }

  Status CheckSize() const {
    if (text_.size() > kMaxDocumentBytes) return NotJson("more than 64 MB of text");
    MemoryBudget::Require(text_.size());
    return Status::Ok();
  }
  static Status CheckDepth(size_t depth) {
    if (depth < kMaxDepth) return Status::Ok();
    return NotJson("more than " + std::to_string(kMaxDepth) + " levels");
  }

  // `depth` counts the containers around the item.
  Status AppendItem(const CborHead& head, size_t depth) {
    switch (head.major) {
      case CborMajor::kUnsigned:
        text_ += std::to_string(head.argument);
        return Status::Ok();
      case CborMajor::kNegative:
        text_ += '-';
        text_ += head.argument == UINT64_MAX ? "18446744073709551616"
                                             : std::to_string(head.argument + 1);
        return Status::Ok();
      case CborMajor::kBytes:
        return NotJson("a byte string");
      case CborMajor::kText:
        return AppendString(head);
      case CborMajor::kArray:
      case CborMajor::kMap:
        return AppendContainer(head, depth);
      case CborMajor::kTag:
        return AppendTypedArray(head.argument, depth);
      case CborMajor::kSimple:
        break;
    }
    return AppendSimple(head);
  }

  Status AppendSimple(const CborHead& head) {
    if (head.is_break()) return Malformed();
    if (head.info >= CborHead::kTwoBytes) return AppendFloat(head.argument, head.width());
    if (head.info < CborHead::kFalse || head.info > CborHead::kNull) {
      return NotJson("the simple value " + std::to_string(head.argument));
    }
    text_ += head.info == CborHead::kNull   ? "null"
             : head.info == CborHead::kTrue ? "true"
                                            : "false";
    return Status::Ok();
  }

  Status AppendFloat(uint64_t bits, size_t width) {
    const double value = FloatOfBits(bits, width);
    if (!std::isfinite(value)) return NotJson("a number that is not finite");
    AppendDouble(value, &text_);
    return Status::Ok();
  }

  Status AppendString(const CborHead& head) {
    text_ += '"';
    if (!head.is_indefinite()) RETURN_IF_ERROR(AppendCharacters(head.argument));
    for (CborHead part; head.is_indefinite();) {
      RETURN_IF_ERROR(TakeHead(&part));
      if (part.is_break()) break;
      if (part.major != CborMajor::kText || part.is_indefinite()) return Malformed();
      RETURN_IF_ERROR(AppendCharacters(part.argument));
    }
    text_ += '"';
    return Status::Ok();
  }

  Status AppendCharacters(uint64_t bytes) {
    constexpr uint64_t kPartBytes = 64 << 10;
    for (std::string_view part; bytes > 0; bytes -= part.size()) {
      if (!in_.Take(std::min(bytes, kPartBytes), &part)) return Malformed();
      AppendEscaped(part, &text_);
      RETURN_IF_ERROR(CheckSize());
    }
    return Status::Ok();
  }

  Status AppendContainer(const CborHead& head, size_t depth) {
    RETURN_IF_ERROR(CheckDepth(depth));
    const bool is_map = head.major == CborMajor::kMap;
    text_ += is_map ? '{' : '[';
    CborHead child;
    for (uint64_t i = 0; head.is_indefinite() || i < head.argument; ++i) {
      RETURN_IF_ERROR(TakeHead(&child));
      if (child.is_break()) {
        if (head.is_indefinite()) break;
        return Malformed();
      }
      if (i > 0) text_ += ',';
      if (is_map) {
        if (child.major != CborMajor::kText) return NotJson("a member name that is not text");
        RETURN_IF_ERROR(AppendString(child));
        text_ += ':';
        RETURN_IF_ERROR(TakeHead(&child));
      }
      RETURN_IF_ERROR(AppendItem(child, depth + 1));
      RETURN_IF_ERROR(CheckSize());
    }
    text_ += is_map ? '}' : ']';
    return Status::Ok();
  }

  Status AppendTypedArray(uint64_t tag, size_t depth) {
    const TypedArray* type = std::ranges::find(kTypedArrays, tag, &TypedArray::tag);
    if (type == std::end(kTypedArrays)) return NotJson("the CBOR tag " + std::to_string(tag));
    RETURN_IF_ERROR(CheckDepth(depth));
    CborHead bytes;
    RETURN_IF_ERROR(TakeHead(&bytes));
    if (bytes.major != CborMajor::kBytes) return Malformed();
    if (bytes.is_indefinite()) return NotJson("a typed array in several parts");
    if (bytes.argument % type->width != 0) return Malformed();
    text_ += '[';
    for (uint64_t at = 0; at < bytes.argument; at += type->width) {
      if (at > 0) text_ += ',';
      RETURN_IF_ERROR(AppendElement(*type));
      RETURN_IF_ERROR(CheckSize());
    }
    text_ += ']';
    return Status::Ok();
  }

  Status AppendElement(const TypedArray& type) {
    if (int64_t number = 0; type.element == TypedArray::kSigned) {
      if (!in_.SignedLittle(type.width, &number)) return Malformed();
      text_ += std::to_string(number);
      return Status::Ok();
    }
    uint64_t bits = 0;
    if (!in_.Little(type.width, &bits)) return Malformed();
    if (type.element == TypedArray::kFloat) return AppendFloat(bits, type.width);
    // A bfloat16 is the upper half of a float.
    if (type.element == TypedArray::kBrainFloat) return AppendFloat(bits << 16, sizeof(float));
    text_ += std::to_string(bits);
    return Status::Ok();
  }

  rdb::Input& in_;
  std::string text_;
};

}  // namespace

Result<std::string> TextOfCbor(rdb::Input& in) { return CborDecoder(&in).Run(); }

}  // namespace metastore::json
