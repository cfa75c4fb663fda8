// The numbers of JSON documents: integers from -2^63 to 2^64-1, and finite doubles.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "features/json/limits.h"

namespace metastore::json {

// Appends the shortest digits that read back as the finite value: "2.0", "0.00001" or "1e16".
void AppendDouble(double value, std::string* text);
// Appends the canonical form of a token that follows JSON's grammar. False if it is out of range.
[[nodiscard]] bool AppendNumber(std::string_view token, Work* work, std::string* text);

// Recognizes most such tokens that are canonical already, without converting them.
inline bool IsPlainlyCanonical(std::string_view token) {
  // A decimal of up to 15 digits is the shortest form of its nearest double.
  constexpr size_t kMaxBytes = 16;
  if (token.size() > kMaxBytes) return false;
  bool has_point = false;
  for (const char c : token) {
    if (c > '9') return false;
    has_point |= c == '.';
  }
  if (!has_point) return token != "-0";
  return (token.back() != '0' || token[token.size() - 2] == '.') &&
         !token.substr(token[0] == '-' ? 1 : 0).starts_with("0.00000");
}

// The remaining functions take and return canonical text.
double DoubleOf(std::string_view text);
// Exact, also between an integer and a double.
std::partial_ordering CompareNumbers(std::string_view a, std::string_view b);

enum class Arithmetic : uint8_t { kAdd, kMultiply, kPower };
// The result is an integer if both operands are.
Result<std::string> Calculate(Arithmetic operation, std::string_view a, std::string_view b,
                              const Rules& rules);

struct FloatFormat {
  std::string_view name;
  int precision_bits;
  int max_exponent;  // all values are below 2 to this power
};
// Null unless the name is BF16, FP16, FP32 or FP64.
const FloatFormat* FindFloatFormat(std::string_view name);
// Rounds to the nearest, ties to even. Empty if the result is beyond the format's range.
std::optional<double> RoundToFormat(double value, const FloatFormat& format);
// Rounds the elements of each array that has only numbers, and at least one double among them.
Result<std::string> RoundFloatArrays(std::string_view text, const FloatFormat& format, Work* work);

}  // namespace metastore::json
