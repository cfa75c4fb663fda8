#include "base/algorithms/trigonometry.h"

#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>

namespace metastore {
namespace {

// The sum of both is pi/2 to 126 bits.
constexpr long double kHalfPi = 0x1.921fb54442d1846ap+0L;
constexpr long double kHalfPiRest = -0x0.76733ae8fe47c65ep-64L;

constexpr size_t kTerms = 11;
constexpr size_t kArcTerms = 33;

// 1/k! of k = first, first + 2, ..., with the signs of both series.
constexpr std::array<long double, kTerms> Factorials(int first) {
  std::array<long double, kTerms> terms{};
  long double term = 1;
  for (size_t i = 0; i < kTerms; ++i) {
    terms[i] = term;
    const int k = first + 2 * static_cast<int>(i);
    term /= -static_cast<long double>((k + 1) * (k + 2));
  }
  return terms;
}

constexpr std::array<long double, kArcTerms> ArcCoefficients() {
  std::array<long double, kArcTerms> terms{};
  long double term = 1;  // of the derivative, 1/sqrt(1 - x*x)
  for (size_t i = 0; i < kArcTerms; ++i) {
    terms[i] = term / static_cast<long double>(2 * i + 1);
    term *= static_cast<long double>(2 * i + 1) / static_cast<long double>(2 * i + 2);
  }
  return terms;
}

constexpr auto kSine = Factorials(1);
constexpr auto kCosine = Factorials(0);
constexpr auto kArcSine = ArcCoefficients();

// Two sums beside one another: a processor does not have to wait for each step.
template <size_t kSize>
long double Evaluate(const std::array<long double, kSize>& terms, long double x) {
  static_assert(kSize % 2 == 1);
  const long double square = x * x;
  long double even = terms[kSize - 1], odd = 0;
  for (size_t i = kSize - 1; i >= 2; i -= 2) {
    odd = odd * square + terms[i - 1];
    even = even * square + terms[i - 2];
  }
  return even + odd * x;
}

// The sine of x + quarters * pi/2.
long double SineOf(long double x, int quarters) {
  quarters &= 3;
  const long double square = x * x;
  const long double result =
      quarters % 2 == 0 ? x * Evaluate(kSine, square) : Evaluate(kCosine, square);
  return quarters < 2 ? result : -result;
}

// 2/pi, from the bit of value 2^63 on: all that the largest double needs.
constexpr uint64_t kTwoOverPi[] = {
    0x0000000000000000, 0xa2f9836e4e441529, 0xfc2757d1f534ddc0, 0xdb6295993c439041,
    0xfe5163abdebbc561, 0xb7246e3a424dd2e0, 0x06492eea09d1921c, 0xfe1deb1cb129a73e,
    0xe88235f52ebb4484, 0xe99c7026b45f7e41, 0x3991d639835339f4, 0x9c845f8bbdf9283b,
    0x1ff897ffde05980f, 0xef2f118b5a0a6d1f, 0x6d367ecf27cb09b7, 0x4f463f669e5fea2d,
    0x7527bac7ebe5f17b, 0x3d0739f78a5292ea, 0x6bfb5fb11f8d5d08, 0x56033046fc7b6bab,
};

// Reduce() of an angle above pi/4, however large (Payne and Hanek): of its product with 2/pi only
// the bits matter that are worth less than 4, and some behind the point.
int ReduceLarge(double radians, long double* rest) {
  int exponent;
  const uint64_t fraction = static_cast<uint64_t>(std::ldexp(std::frexp(radians, &exponent), 53));
  // The angle is fraction * 2^(exponent - 53). The 192 bits of 2/pi that begin with the value
  // 2^(54 - exponent), times the fraction, begin with 2.
  const unsigned first = static_cast<unsigned>(63 - (54 - exponent));
  const unsigned shift = first % 64;
  uint64_t product[3];
  uint64_t carry = 0;
  for (unsigned i = 3; i-- > 0;) {
    const uint64_t* word = &kTwoOverPi[first / 64 + i];
    const uint64_t bits = shift == 0 ? word[0] : word[0] << shift | word[1] >> (64 - shift);
    const unsigned __int128 sum = static_cast<unsigned __int128>(bits) * fraction + carry;
    product[i] = static_cast<uint64_t>(sum);
    carry = static_cast<uint64_t>(sum >> 64);
  }
  int quarters = static_cast<int>(product[0] >> 62);
  uint64_t high = product[0] << 2 | product[1] >> 62;
  uint64_t low = product[1] << 2 | product[2] >> 62;
  // From a half on the next quarter is nearer.
  const bool negative = high >> 63 != 0;
  if (negative) {
    ++quarters;
    low = ~low + 1;
    high = ~high + (low == 0 ? 1 : 0);
  }
  const long double turn =
      static_cast<long double>(high) * 0x1p-64L + static_cast<long double>(low) * 0x1p-128L;
  *rest = (negative ? -turn : turn) * kHalfPi;
  return quarters;
}

// Brings the angle to within pi/4 of 0; returns how many quarters of a turn were taken off.
int Reduce(double radians, long double* rest) {
  if (std::fabs(radians) > M_PI) {
    const int quarters = ReduceLarge(std::fabs(radians), rest);
    if (radians > 0) return quarters;
    *rest = -*rest;
    return -quarters;
  }
  const int quarters = static_cast<int>(radians / kHalfPi + (radians < 0 ? -0.5L : 0.5L));
  // The first difference is exact where little is left.
  *rest = (radians - static_cast<long double>(quarters) * kHalfPi) -
          static_cast<long double>(quarters) * kHalfPiRest;
  return quarters;
}

long double ArcSineOfSmall(long double x) { return x * Evaluate(kArcSine, x * x); }

// 2 asin sqrt((1 - x)/2), which is the arc cosine of an x from 1/2 to 1.
long double ArcCosineOfLarge(double x) {
  // A square root is rounded correctly everywhere, as IEEE 754 demands.
  return 2 * ArcSineOfSmall(std::sqrt((1 - static_cast<long double>(x)) / 2));
}

// x >= 0, also infinite.
long double ArcTangentOf(long double x) {
  if (x > 1) return kHalfPi - ArcTangentOf(1 / x);
  // The half of the angle has a tangent of at most 0.42.
  const long double half = x / (1 + std::sqrt(1 + x * x));
  return 2 * ArcSineOfSmall(half / std::sqrt(1 + half * half));
}

// The sign is that which scripts of Redis see.
double NotANumber(double sign) {
  return std::copysign(std::numeric_limits<double>::quiet_NaN(), sign);
}

}  // namespace

double Sine(double radians) {
  if (radians == 0 || std::isnan(radians)) return radians;
  if (std::isinf(radians)) return NotANumber(-1);
  long double rest;
  const int quarters = Reduce(radians, &rest);
  return static_cast<double>(SineOf(rest, quarters));
}

double Cosine(double radians) {
  if (std::isnan(radians)) return radians;
  if (std::isinf(radians)) return NotANumber(-1);
  long double rest;
  const int quarters = Reduce(radians, &rest);
  return static_cast<double>(SineOf(rest, quarters + 1));
}

double Tangent(double radians) {
  if (radians == 0 || std::isnan(radians)) return radians;
  if (std::isinf(radians)) return NotANumber(-1);
  long double rest;
  const int quarters = Reduce(radians, &rest);
  return static_cast<double>(SineOf(rest, quarters) / SineOf(rest, quarters + 1));
}

double ArcSine(double x) {
  if (x == 0 || std::isnan(x)) return x;
  if (std::fabs(x) > 1) return NotANumber(1);
  if (x < 0) return -ArcSine(-x);
  if (x <= 0.5) return static_cast<double>(ArcSineOfSmall(x));
  return static_cast<double>(kHalfPi - ArcCosineOfLarge(x) + kHalfPiRest);
}

double ArcCosine(double x) {
  if (std::isnan(x)) return x;
  if (std::fabs(x) > 1) return NotANumber(1);
  if (x > 0.5) return static_cast<double>(ArcCosineOfLarge(x));
  if (x < -0.5) return static_cast<double>(2 * kHalfPi - ArcCosineOfLarge(-x));
  return static_cast<double>(kHalfPi - ArcSineOfSmall(x));
}

double ArcTangent(double x) {
  if (x == 0 || std::isnan(x)) return x;
  return std::copysign(static_cast<double>(ArcTangentOf(std::fabs(x))), x);
}

double ArcTangent(double y, double x) {
  if (std::isnan(x) || std::isnan(y)) return x + y;
  long double angle;  // with the axis that x lies on
  if (y == 0) {
    angle = 0;
  } else if (std::isinf(y) && std::isinf(x)) {
    angle = kHalfPi / 2;
  } else {
    angle = ArcTangentOf(std::fabs(static_cast<long double>(y) / x));
  }
  return std::copysign(static_cast<double>(std::signbit(x) ? 2 * kHalfPi - angle : angle), y);
}

}  // namespace metastore
