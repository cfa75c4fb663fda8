// Prints the decimal that Grisu2 selects (Loitsch, "Printing Floating-Point Numbers Quickly and
// Accurately with Integers", 2010). About one double in 2,000 gets a digit more than std::to_chars
// gives it, and scripts store these digits, so the standard conversion cannot be used.
//
// The paper defines a 64-bit approximation of the interval that rounds to the double. This file
// maps that interval to a range of integers, divides the range by ten while it stays non-empty, and
// prints the member nearest to the double.
#include "base/algorithms/shortest.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdlib>

namespace metastore {
namespace {

using Wide = unsigned __int128;

// 10^decimal, rounded to mantissa * 2^binary.
struct Scale {
  uint64_t mantissa;
  int binary;
  int decimal;
};

// The set of scales determines the rounding errors, and through them the output.
constexpr int kMaxScale = 324;
constexpr int kScaleStride = 8;
constexpr auto kScales = [] {
  std::array<Scale, 2 * kMaxScale / kScaleStride + 1> scales{};
  constexpr int kGuardBits = 60;
  constexpr Wide kOne = Wide{1} << (63 + kGuardBits);
  for (const int direction : {-1, 1}) {
    Wide power = kOne;
    int binary = -63;
    for (int decimal = direction; decimal * direction <= kMaxScale; decimal += direction) {
      power = direction > 0 ? power * 10 : power / 10;
      for (; power >= 2 * kOne; power /= 2) ++binary;
      for (; power < kOne; power *= 2) --binary;
      if ((decimal + kMaxScale) % kScaleStride != 0) continue;
      const auto rounded = static_cast<uint64_t>(((power >> (kGuardBits - 1)) + 1) / 2);
      scales[(decimal + kMaxScale) / kScaleStride] = {rounded, binary, decimal};
    }
  }
  return scales;
}();

constexpr auto kPowersOfTen = [] {
  std::array<uint64_t, 20> powers{1};
  for (size_t i = 1; i < powers.size(); ++i) powers[i] = powers[i - 1] * 10;
  return powers;
}();

// The least n with 10^n >= 2^bits.
int DecimalPlaces(int bits) {
  constexpr int64_t kLog10Of2 = 1'292'913'986;  // times 2^32
  return static_cast<int>(-((-bits * kLog10Of2) >> 32));
}

// A double and the limits of what rounds to it, times 10^decimal, in fixed point. The limits are
// more than 2^kMinWidthBits units apart.
struct Interval {
  uint64_t low, value, high;
  int fraction_bits;
  int decimal;
};
constexpr int kMinWidthBits = 8;
constexpr int kMaxFractionBits = 60;

Interval IntervalAround(double positive) {
  // IEEE 754 binary64: the number is ulps * 2^(binade - 1074), subnormals included.
  const auto bits = std::bit_cast<uint64_t>(positive);
  const uint64_t binade = std::max<uint64_t>(bits >> 52, 1) - 1;
  const uint64_t ulps = bits - (binade << 52);
  const int spare_bits = std::countl_zero(ulps);
  const int binary = static_cast<int>(binade) - 1074 - spare_bits;
  const uint64_t centre = ulps << spare_bits;
  const uint64_t above = uint64_t{1} << (spare_bits - 1);
  const uint64_t below = ulps == uint64_t{1} << 52 ? above / 2 : above;

  const int least_scale = DecimalPlaces(-binary - kMaxFractionBits - 1);
  const Scale& scale = kScales[(least_scale + kMaxScale + kScaleStride - 1) / kScaleStride];
  const auto scaled = [&scale](Wide x) {
    return static_cast<uint64_t>(((x * scale.mantissa >> 63) + 1) / 2);
  };
  // Each limit moves inward by the largest possible error.
  return {scaled(centre - below) + 1, scaled(centre), scaled(centre + above) - 1,
          -(binary + scale.binary + 64), scale.decimal};
}

// significand * 10^exponent
struct Decimal {
  uint64_t significand;
  int exponent;
};

Decimal ShortestWithin(const Interval& interval) {
  const int shift = interval.fraction_bits;
  const int places = DecimalPlaces(shift - kMinWidthBits);
  const Wide factor = kPowersOfTen[places];
  const auto whole = [shift](Wide fixed) { return static_cast<uint64_t>(fixed >> shift); };

  // The candidates are (before, last]. The lower limit can shorten the result only if it is whole.
  const Wide low = interval.low * factor;
  uint64_t before = whole(std::countr_zero(interval.low) >= shift ? low - 1 : low);
  uint64_t last = whole(interval.high * factor);
  int dropped = 0;
  const auto drop = [&](int digits) {
    const uint64_t divisor = kPowersOfTen[digits];
    for (; before / divisor < last / divisor; dropped += digits) {
      before /= divisor;
      last /= divisor;
    }
  };
  drop(4);
  drop(1);

  const uint64_t unit = kPowersOfTen[dropped];
  uint64_t nearest = whole(interval.value * factor + (Wide{unit} << (shift - 1))) / unit;
  if (nearest * unit <= whole(low - 1)) ++nearest;
  return {std::min(nearest, last), dropped - places - interval.decimal};
}

// Inserts a decimal point before the last `decimals` digits and returns the new end.
char* InsertPoint(char* end, int decimals) {
  if (decimals == 0) return end;
  *(std::copy_backward(end - decimals, end, end + 1) - 1) = '.';
  return end + 1;
}

// Redis replies use plain notation for up to 7 appended zeros, for up to 6 decimals, and for every
// number from 0.001 to below 10,000.
char* Print(Decimal number, char* out, char* limit) {
  char* end = std::to_chars(out, limit, number.significand).ptr;
  const int extra_digits = static_cast<int>(end - out) - 1;
  const int magnitude = number.exponent + extra_digits;
  const bool plain = (number.exponent >= -6 && number.exponent <= 7) || std::abs(magnitude) <= 3;
  if (!plain) {
    end = std::copy_n(magnitude < 0 ? "e-" : "e+", 2, InsertPoint(end, extra_digits));
    return std::to_chars(end, limit, std::abs(magnitude)).ptr;
  }
  if (magnitude < 0) {
    std::fill(out, std::copy_backward(out, end, end - magnitude), '0');
    end -= magnitude;
  }
  return number.exponent > 0 ? std::fill_n(end, number.exponent, '0')
                             : InsertPoint(end, -number.exponent);
}

}  // namespace

size_t FormatShortest(double value, char* buffer) {
  char* const limit = buffer + kMaxShortestChars;
  if (std::isnan(value)) {  // libraries differ in how they print it
    return std::string_view(std::signbit(value) ? "-nan" : "nan").copy(buffer, kMaxShortestChars);
  }
  if (value == 0 || std::isinf(value)) {
    return static_cast<size_t>(std::to_chars(buffer, limit, value).ptr - buffer);
  }
  char* out = buffer;
  if (value < 0) *out++ = '-';
  const Decimal number = ShortestWithin(IntervalAround(std::fabs(value)));
  return static_cast<size_t>(Print(number, out, limit) - buffer);
}

}  // namespace metastore
