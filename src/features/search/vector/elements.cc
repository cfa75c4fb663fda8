#include "features/search/vector/elements.h"

#include <bit>
#include <cfloat>
#include <cmath>
#include <cstring>

#include "base/coding.h"
#include "features/search/arguments.h"

namespace metastore::search {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr size_t kElementBytes[] = {4, 8, 2, 2, 1, 1};

template <class T>
T ElementAt(std::string_view value, size_t i) {
  T element;
  std::memcpy(&element, value.data() + i * sizeof(T), sizeof(T));
  return element;
}

template <class T>
bool AppendElement(T element, std::string* value) {
  value->append(reinterpret_cast<const char*>(&element), sizeof(T));
  return true;
}

// A binary floating-point format of 16 bits.
struct ShortFloat {
  int bias() const { return (1 << (14 - fraction_bits)) - 1; }
  uint16_t infinity() const { return static_cast<uint16_t>((2 * bias() + 1) << fraction_bits); }

  double Decode(uint16_t bits) const {
    const int exponent = (bits & 0x7fff) >> fraction_bits;
    const int significand = (bits & ((1 << fraction_bits) - 1)) | (exponent > 0) << fraction_bits;
    const auto unit = static_cast<uint64_t>(1023 + std::max(exponent, 1) - bias() - fraction_bits);
    return significand * std::bit_cast<double>(unit << 52 | uint64_t{bits} >> 15 << 63);
  }

  bool Append(double number, std::string* value) const {
    const int exponent = std::max(number == 0 ? INT16_MIN : std::ilogb(number), 1 - bias());
    // A significand that rounds up to the next power of two carries into the exponent.
    const int64_t bits = (int64_t{exponent + bias() - 1} << fraction_bits) +
                         std::lrint(std::ldexp(std::abs(number), fraction_bits - exponent));
    return bits < infinity() &&
           AppendElement(static_cast<uint16_t>(bits | (number < 0 ? 0x8000 : 0)), value);
  }

  int fraction_bits;
};

ShortFloat FormatOf(Element element) { return {element == Element::kFloat16 ? 10 : 7}; }

// The magnitude of a floating-point number grows with its bits, and NaN comes last.
template <class Bits>
bool AllBelow(std::string_view value, Bits limit) {
  const auto magnitude = static_cast<Bits>(static_cast<Bits>(~Bits{0}) >> 1);
  const size_t count = value.size() / sizeof(Bits);
  Bits above = 0;
  const auto test = [&](size_t i) { above |= limit - 1 - (ElementAt<Bits>(value, i) & magnitude); };
  size_t i = 0;
  for (; i + kLanes <= count; i += kLanes) {
    for (size_t lane = 0; lane < kLanes; ++lane) test(i + lane);
  }
  for (; i < count; ++i) test(i);
  return above <= magnitude;
}

template <class T, class Convert>
void Widen(std::string_view value, double* out, Convert convert) {
  const size_t count = value.size() / sizeof(T);
  for (size_t i = 0; i < count; ++i) out[i] = convert(ElementAt<T>(value, i));
}

}  // namespace

bool VectorSpec::Take(std::string_view* stored) {
  bool is_valid = true;
  const auto take = [&](uint64_t min, uint64_t max) {
    uint64_t number = 0;
    is_valid = is_valid && TakeVarint(stored, &number) && number >= min && number <= max;
    return static_cast<uint32_t>(number);
  };
  is_hnsw = take(0, 1) != 0;
  element = static_cast<Element>(take(0, std::size(kElementNames) - 1));
  metric = static_cast<Metric>(take(0, std::size(kMetricNames) - 1));
  dimensions = take(1, kMaxDimensions);
  m = take(kMinLinks, kMaxLinks);
  ef_construction = take(1, kMaxEf);
  ef_runtime = take(1, UINT32_MAX);
  return is_valid;
}

void VectorSpec::AppendTo(std::string* out) const {
  for (const uint32_t number :
       {static_cast<uint32_t>(is_hnsw), static_cast<uint32_t>(element),
        static_cast<uint32_t>(metric), dimensions, m, ef_construction, ef_runtime}) {
    PutVarint(out, number);
  }
}

size_t VectorSpec::bytes() const { return dimensions * kElementBytes[static_cast<int>(element)]; }

Status VectorSpec::Check(std::string_view value) const {
  if (value.size() != bytes()) {
    return Refusal("the vector has {} bytes instead of {}", value.size(), bytes());
  }
  bool is_valid = true;
  if (element == Element::kFloat32) {
    is_valid = AllBelow(value, std::bit_cast<uint32_t>(INFINITY));
  } else if (element == Element::kFloat64) {
    is_valid = AllBelow(value, std::bit_cast<uint64_t>(kMaxElement) + 1);
  } else if (has_fractions()) {
    is_valid = AllBelow(value, FormatOf(element).infinity());
  }
  return is_valid ? Status::Ok() : Refusal("an element of the vector is NaN or above 1e100");
}

bool VectorSpec::Append(double number, std::string* value) const {
  if (!(std::abs(number) <= kMaxElement)) return false;
  switch (element) {
    case Element::kFloat32:
      return std::abs(number) <= FLT_MAX && AppendElement(static_cast<float>(number), value);
    case Element::kFloat64:
      return AppendElement(number, value);
    case Element::kFloat16:
    case Element::kBfloat16:
      return FormatOf(element).Append(number, value);
    case Element::kInt8:
    case Element::kUint8:
      break;
  }
  const int min = element == Element::kInt8 ? INT8_MIN : 0;
  return number == std::trunc(number) && number >= min && number <= min + UINT8_MAX &&
         AppendElement(static_cast<uint8_t>(static_cast<int>(number)), value);
}

Vector VectorSpec::Decode(std::string_view value) const {
  Vector vector(padded_dimensions());
  const auto plain = [](auto number) { return static_cast<double>(number); };
  if (element == Element::kFloat32) {
    Widen<float>(value, vector.data(), plain);
  } else if (element == Element::kFloat64) {
    Widen<double>(value, vector.data(), plain);
  } else if (has_fractions()) {
    const ShortFloat format = FormatOf(element);
    Widen<uint16_t>(value, vector.data(), [format](uint16_t bits) { return format.Decode(bits); });
  } else if (element == Element::kInt8) {
    Widen<int8_t>(value, vector.data(), plain);
  } else {
    Widen<uint8_t>(value, vector.data(), plain);
  }
  return vector;
}

}  // namespace metastore::search
