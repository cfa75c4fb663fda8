#include "features/json/number.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "base/algorithms/elementary.h"
#include "base/memory_budget.h"
#include "base/os/parsing.h"
#include "base/parse.h"
#include "features/json/text.h"

namespace metastore::json {
namespace {

constexpr int kMinPlainExponent = -5;
constexpr int kMaxPlainExponent = 15;
constexpr size_t kMaxExponent = 308;

size_t LeadingDigits(std::string_view text) {
  size_t count = 0;
  while (count < text.size() && text[count] >= '0' && text[count] <= '9') ++count;
  return count;
}

// `exponent` follows the "e".
bool IsTooHigh(std::string_view exponent) {
  if (exponent[0] == '-') return false;
  if (exponent[0] == '+') exponent.remove_prefix(1);
  size_t value = 0;
  return std::from_chars(exponent.begin(), exponent.end(), value).ec != std::errc() ||
         value > kMaxExponent;
}

// Holds every integer of a document, and the sum of any two.
__extension__ using Wide = __int128;

uint64_t MagnitudeOf(Wide value) { return static_cast<uint64_t>(value < 0 ? -value : value); }

Wide IntegerOf(std::string_view text) {
  const bool negative = text[0] == '-';
  uint64_t magnitude = 0;
  std::from_chars(text.begin() + (negative ? 1 : 0), text.end(), magnitude);
  return negative ? -Wide{magnitude} : Wide{magnitude};
}

std::partial_ordering CompareMixed(Wide integer, double real) {
  const auto rounded = static_cast<double>(integer);
  if (rounded != real) return rounded <=> real;
  return integer <=> static_cast<Wide>(real);
}

// These two report only a magnitude of 2^64 or more.
bool ProductOverflows(Wide a, Wide b, Wide* result) {
  uint64_t magnitude = 0;
  if (__builtin_mul_overflow(MagnitudeOf(a), MagnitudeOf(b), &magnitude)) return true;
  *result = (a < 0) != (b < 0) ? -Wide{magnitude} : Wide{magnitude};
  return false;
}

bool PowerOverflows(Wide base, Wide exponent, Wide* result) {
  if (exponent < 0) return true;
  for (*result = 1;; exponent /= 2) {
    if (exponent % 2 == 1 && ProductOverflows(*result, base, result)) return true;
    if (exponent <= 1) return false;
    if (ProductOverflows(base, base, &base)) return true;
  }
}

Result<std::string> CalculateIntegers(Arithmetic operation, Wide a, Wide b, const Rules& rules) {
  Wide result = a + b;
  if ((operation == Arithmetic::kMultiply && ProductOverflows(a, b, &result)) ||
      (operation == Arithmetic::kPower && PowerOverflows(a, b, &result)) || result < INT64_MIN ||
      result > (rules.has_unsigned_integers ? Wide{UINT64_MAX} : Wide{INT64_MAX})) {
    return Error("ERR numeric overflow");
  }
  return (result < 0 ? "-" : "") + std::to_string(MagnitudeOf(result));
}

// The double with the fewest digits that still name the float.
double Shortened(float value) {
  char buffer[32];
  const char* end =
      std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific).ptr;
  return DoubleOf({buffer, end});
}

// The length of the elements if `text`, which follows a "[", begins with those of a float array.
size_t FloatElementsBytes(std::string_view text) {
  const std::string_view run = text.substr(0, text.find_first_not_of("0123456789,.-e"));
  return text[run.size()] == ']' && run.find_first_of(".e") != run.npos ? run.size() : 0;
}

}  // namespace

void AppendDouble(double value, std::string* text) {
  if (std::signbit(value)) *text += '-';
  char buffer[32];
  char* const end =
      std::to_chars(buffer, std::end(buffer), std::fabs(value), std::chars_format::scientific).ptr;
  char* const mark = std::find(buffer, end, 'e');
  int exponent = 0;
  std::from_chars(mark + (mark[1] == '+' ? 2 : 1), end, exponent);
  if (exponent < kMinPlainExponent || exponent > kMaxPlainExponent) {
    text->append(buffer, mark + 1).append(std::to_string(exponent));
    return;
  }
  const std::string_view digits(buffer, std::remove(buffer, mark, '.'));
  if (exponent < 0) {
    text->append("0.").append(static_cast<size_t>(-exponent - 1), '0').append(digits);
  } else if (const size_t whole = static_cast<size_t>(exponent) + 1; whole < digits.size()) {
    text->append(digits.substr(0, whole)).append(".").append(digits.substr(whole));
  } else {
    text->append(digits).append(whole - digits.size(), '0').append(".0");
  }
}

bool AppendNumber(std::string_view token, Work* work, std::string* text) {
  if (token == "-0") token = work->rules().keeps_negative_zero ? "-0.0" : "0";
  const bool negative = token[0] == '-';
  const std::string_view digits = token.substr(negative ? 1 : 0);
  const size_t whole = LeadingDigits(digits);
  int64_t integer = 0;
  uint64_t large = 0;
  if (whole == digits.size() &&
      (ParseInt64(token, &integer) ||
       (std::from_chars(token.begin(), token.end(), large).ec == std::errc() &&
        work->rules().has_unsigned_integers))) {
    text->append(token);
    return true;
  }
  // Parsers differ in which of these they accept, such as 0e999, so all are refused.
  const size_t mark = std::min(digits.find('e', whole), digits.find('E', whole));
  if (whole > kMaxExponent || (mark != digits.npos && IsTooHigh(digits.substr(mark + 1)))) {
    return false;
  }
  double value = 0;
  if (!os::ParseDecimal(digits, &value)) {
    const bool underflows = digits[0] == '0' || (mark != digits.npos && digits[mark + 1] == '-');
    if (!underflows) return false;
    value = 0;
  }
  AppendDouble(negative ? -value : value, text);
  return true;
}

double DoubleOf(std::string_view text) {
  double value = 0;
  os::ParseDecimal(text, &value);
  return value;
}

std::partial_ordering CompareNumbers(std::string_view a, std::string_view b) {
  const bool a_is_integer = KindOf(a) == Kind::kInteger;
  const bool b_is_integer = KindOf(b) == Kind::kInteger;
  if (a_is_integer && b_is_integer) return IntegerOf(a) <=> IntegerOf(b);
  if (a_is_integer) return CompareMixed(IntegerOf(a), DoubleOf(b));
  if (b_is_integer) return 0 <=> CompareMixed(IntegerOf(b), DoubleOf(a));
  return DoubleOf(a) <=> DoubleOf(b);
}

Result<std::string> Calculate(Arithmetic operation, std::string_view a, std::string_view b,
                              const Rules& rules) {
  if (KindOf(a) == Kind::kInteger && KindOf(b) == Kind::kInteger) {
    return CalculateIntegers(operation, IntegerOf(a), IntegerOf(b), rules);
  }
  const double x = DoubleOf(a), y = DoubleOf(b);
  const double result = operation == Arithmetic::kAdd        ? x + y
                        : operation == Arithmetic::kMultiply ? x * y
                                                             : Power(x, y);
  if (!std::isfinite(result)) return Error("ERR result is not a number");
  std::string text;
  AppendDouble(result, &text);
  return text;
}

const FloatFormat* FindFloatFormat(std::string_view name) {
  static constexpr FloatFormat kFormats[] = {
      {"BF16", 8, 128}, {"FP16", 11, 16}, {"FP32", 24, 128}, {"FP64", 53, 1024}};
  for (const FloatFormat& format : kFormats) {
    if (EqualsIgnoreCase(name, format.name)) return &format;
  }
  return nullptr;
}

// Every step is exact, so all platforms agree.
std::optional<double> RoundToFormat(double value, const FloatFormat& format) {
  int exponent = 0;
  std::frexp(value, &exponent);
  const int last_bit = std::max(exponent, 3 - format.max_exponent) - format.precision_bits;
  const double rounded = std::ldexp(std::nearbyint(std::ldexp(value, -last_bit)), last_bit);
  if (std::fabs(rounded) >= std::ldexp(1.0, format.max_exponent)) return std::nullopt;
  return rounded;
}

Result<std::string> RoundFloatArrays(std::string_view text, const FloatFormat& format, Work* work) {
  work->Charge(text.size() / 2);
  const bool shortens = format.name == "FP32" && work->rules().shortens_floats;
  std::string out;
  while (!text.empty()) {
    const size_t bytes = text[0] == '"' ? ValueBytes(text) : 1;
    const bool opens_array = text[0] == '[';
    out.append(text.substr(0, bytes));
    text.remove_prefix(bytes);
    if (!opens_array || FloatElementsBytes(text) == 0) continue;
    for (char separator = ','; separator == ',';) {
      work->Charge((shortens ? 3 : 2) * Work::kConversionSteps);
      const size_t length = ValueBytes(text);
      const std::optional<double> rounded = RoundToFormat(DoubleOf(text.substr(0, length)), format);
      if (!rounded) return Error("ERR value out of range for " + std::string(format.name));
      AppendDouble(shortens ? Shortened(static_cast<float>(*rounded)) : *rounded, &out);
      out += separator = text[length];
      text.remove_prefix(length + 1);
      if (out.size() > kMaxDocumentBytes) return TooLarge();
      MemoryBudget::Require(out.size());
    }
  }
  return out;
}

}  // namespace metastore::json
