#include "base/algorithms/exponential.h"

#include <array>
#include <cmath>
#include <cstddef>
#include <limits>

namespace metastore {
namespace {

constexpr double kInfinity = std::numeric_limits<double>::infinity();
// The sign is that which scripts of Redis see.
const double kNotANumber = std::copysign(std::numeric_limits<double>::quiet_NaN(), -1.0);

// ln 2 in two parts: an exponent times the first is exact.
constexpr long double kLn2 = 0x162e42fefa39efp-53L;
constexpr long double kLn2Rest = 0xd5e4f1d9cc01f97bp-119L;
constexpr long double kLog2OfE = 0xb8aa3b295c17f0bcp-63L;
constexpr long double kLog10OfE = 0xde5bd8a937287195p-65L;

// A number of more bits than one long double has: the sum of both.
struct Pair {
  long double high;
  long double low;
};

// Exact (Knuth).
Pair Add(long double a, long double b) {
  const long double sum = a + b;
  const long double b_part = sum - a;
  return {sum, (a - (sum - b_part)) + (b - b_part)};
}

// Exact (Dekker): halves of 32 bits have products of 64.
Pair Multiply(long double a, long double b) {
  const auto split = [](long double x) -> Pair {
    const long double scaled = x * 0x1.00000001p32L;
    const long double high = scaled - (scaled - x);
    return {high, x - high};
  };
  const Pair x = split(a);
  const Pair y = split(b);
  const long double product = a * b;
  return {product, ((x.high * y.high - product) + x.high * y.low + x.low * y.high) + x.low * y.low};
}

template <size_t kSize>
long double Evaluate(const std::array<long double, kSize>& terms, long double x) {
  long double sum = terms[kSize - 1];
  for (size_t i = kSize - 1; i-- > 0;) sum = sum * x + terms[i];
  return sum;
}

// ln x of a finite x > 0, to some 70 bits: a power multiplies its error by up to 745.
Pair LogarithmOf(double x) {
  int exponent;
  double fraction = std::frexp(x, &exponent);
  if (fraction < M_SQRT1_2) {
    fraction *= 2;
    --exponent;
  }
  // ln f = 2 artanh s = 2 (s + s^3/3 + s^5/5 + ...) where s = (f - 1)/(f + 1) <= 0.172.
  static constexpr auto kTerms = [] {
    std::array<long double, 13> terms{};
    for (size_t i = 0; i < terms.size(); ++i) terms[i] = 2.0L / static_cast<long double>(2 * i + 3);
    return terms;
  }();
  const long double above = fraction - 1.0L;
  const long double sum = fraction + 1.0L;
  const long double s = above / sum;
  const Pair product = Multiply(s, sum);
  const long double s_rest = ((above - product.high) - product.low) / sum;
  const long double square = s * s;
  Pair result = Add(exponent * kLn2, 2 * s);
  result.low += exponent * kLn2Rest + (2 * s_rest + s * square * Evaluate(kTerms, square));
  return result;
}

// e^(high + low), with a double's range to spare.
long double ExponentialOf(Pair x) {
  if (x.high > 11'000) return kInfinity;
  if (x.high < -11'000) return 0;
  static constexpr auto kTerms = [] {
    std::array<long double, 18> terms{};
    long double term = 1;
    for (size_t i = 0; i < terms.size(); ++i) {
      terms[i] = term;
      term /= static_cast<long double>(i + 1);
    }
    return terms;
  }();
  const int exponent = static_cast<int>(x.high * kLog2OfE + (x.high < 0 ? -0.5L : 0.5L));
  const long double rest = (x.high - exponent * kLn2) + (x.low - exponent * kLn2Rest);
  return std::ldexp(Evaluate(kTerms, rest), exponent);
}

// sinh x of |x| < 1, where a difference of exponentials would lose bits.
long double SmallHyperbolicSine(long double x) {
  static constexpr auto kTerms = [] {
    std::array<long double, 12> terms{};
    long double term = 1;
    for (size_t i = 0; i < terms.size(); ++i) {
      terms[i] = term;
      term /= static_cast<long double>((2 * i + 2) * (2 * i + 3));
    }
    return terms;
  }();
  return x * Evaluate(kTerms, x * x);
}

// x >= 0, y != 0, neither is NaN.
double PowerOfPositive(double x, double y) {
  if (x == 1) return 1;
  if (x == 0 || std::isinf(x)) return (x == 0) == (y < 0) ? kInfinity : 0;
  if (std::isinf(y)) return (x > 1) == (y > 0) ? kInfinity : 0;
  const Pair logarithm = LogarithmOf(x);
  Pair product = Multiply(logarithm.high, y);
  product.low += logarithm.low * y;
  return static_cast<double>(ExponentialOf(product));
}

}  // namespace

double Exponential(double x) {
  if (std::isnan(x)) return x;
  return static_cast<double>(ExponentialOf({x, 0}));
}

double Logarithm(double x) {
  if (std::isnan(x) || x == kInfinity) return x;
  if (x == 0) return -kInfinity;
  if (x < 0) return kNotANumber;
  const Pair result = LogarithmOf(x);
  return static_cast<double>(result.high + result.low);
}

double DecimalLogarithm(double x) {
  if (std::isnan(x) || x == kInfinity) return x;
  if (x == 0) return -kInfinity;
  if (x < 0) return -kNotANumber;
  const Pair result = LogarithmOf(x);
  return static_cast<double>((result.high + result.low) * kLog10OfE);
}

double Power(double x, double y) {
  if (y == 0 || x == 1) return 1;
  if (std::isnan(x) || std::isnan(y)) return x + y;
  const bool whole = std::trunc(y) == y;
  if (x < 0 && !whole && std::isfinite(x)) return kNotANumber;
  const double magnitude = PowerOfPositive(std::fabs(x), y);
  // Also -0 has a sign. An infinite power is even.
  const bool odd = whole && std::isfinite(y) && std::fmod(y, 2) != 0;
  return odd && std::signbit(x) ? -magnitude : magnitude;
}

double HyperbolicSine(double x) {
  if (std::isnan(x)) return x;
  if (std::fabs(x) < 1) return static_cast<double>(SmallHyperbolicSine(x));
  const long double power = ExponentialOf({std::fabs(x), 0});
  const double result = static_cast<double>((power - 1 / power) / 2);
  return x < 0 ? -result : result;
}

double HyperbolicCosine(double x) {
  if (std::isnan(x)) return x;
  const long double power = ExponentialOf({std::fabs(x), 0});
  return static_cast<double>((power + 1 / power) / 2);
}

double HyperbolicTangent(double x) {
  if (std::isnan(x)) return x;
  if (std::fabs(x) < 0.5) {
    const long double sine = SmallHyperbolicSine(x);
    return static_cast<double>(sine / std::sqrt(1 + sine * sine));
  }
  const long double square = ExponentialOf({2 * static_cast<long double>(std::fabs(x)), 0});
  const double result = static_cast<double>(1 - 2 / (square + 1));
  return x < 0 ? -result : result;
}

}  // namespace metastore

// What the linker makes of calls of pow (-Wl,--wrap=pow).
extern "C" double __wrap_pow(double x, double y) { return metastore::Power(x, y); }
