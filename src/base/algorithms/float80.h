// Float80: a binary floating-point number with a 64-bit significand, computed by MPFR. It rounds
// exactly like the long double of x86-64, in which Redis computes INCRBYFLOAT, on every processor.
//
// There are no subnormals: numbers below 2^-16382 keep all 64 bits. Such numbers print as "0" and
// convert to a zero double either way.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace metastore {

class Float80 {
 public:
  // Implicit because it is exact.
  Float80(double value = 0);

  // Accepts what strtold does, including hexadecimal and "inf", if it is the whole text. Refuses
  // leading space, NaN, overflow and underflow to zero. The time is linear in the length.
  static std::optional<Float80> Parse(std::string_view text);

  // What INCRBYFLOAT stores: "%.17Lf" without trailing zeros, and "0" instead of "-0".
  std::string ToString() const;

  bool IsFinite() const;
  explicit operator double() const;
  // Rounds toward zero and saturates.
  explicit operator int64_t() const;

  friend Float80 operator-(Float80 x);
  friend Float80 operator+(Float80 a, Float80 b);
  friend Float80 operator-(Float80 a, Float80 b);
  friend Float80 operator*(Float80 a, Float80 b);
  friend Float80 operator/(Float80 a, Float80 b);
  friend std::partial_ordering operator<=>(Float80 a, Float80 b);

  // Named as in <cmath>, so that templates work with built-in types too.
  friend Float80 ceil(Float80 x);
  friend Float80 sqrt(Float80 x);
  friend Float80 ldexp(Float80 x, int exponent);

 private:
  class Mpfr;
  Float80(uint64_t significand, int32_t exponent, int32_t kind)
      : significand_(significand), exponent_(exponent), kind_(kind) {}

  // The magnitude of a finite number is significand_ * 2^(exponent_ - 64).
  uint64_t significand_;
  int32_t exponent_;
  int32_t kind_;  // an mpfr_kind_t, negated if the number is negative
};

}  // namespace metastore
