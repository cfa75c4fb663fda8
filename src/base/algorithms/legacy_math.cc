// The elementary functions of state machines 2 to 5: series summed with 64-bit significands.
// Entries of those versions must keep their results, so no operation here may be changed or
// reordered, even to improve accuracy. This file is needed until kOldestMachineVersion reaches
// kPortableMath.
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <type_traits>

#include "base/algorithms/elementary.h"
#include "base/algorithms/float80.h"

namespace metastore {
namespace {

using std::ldexp;
using std::sqrt;

// The bits of 2/pi, starting at the place of 2^63, as far as the largest double needs them.
constexpr uint64_t kTwoOverPi[] = {
    0x0000000000000000, 0xa2f9836e4e441529, 0xfc2757d1f534ddc0, 0xdb6295993c439041,
    0xfe5163abdebbc561, 0xb7246e3a424dd2e0, 0x06492eea09d1921c, 0xfe1deb1cb129a73e,
    0xe88235f52ebb4484, 0xe99c7026b45f7e41, 0x3991d639835339f4, 0x9c845f8bbdf9283b,
    0x1ff897ffde05980f, 0xef2f118b5a0a6d1f, 0x6d367ecf27cb09b7, 0x4f463f669e5fea2d,
    0x7527bac7ebe5f17b, 0x3d0739f78a5292ea, 0x6bfb5fb11f8d5d08, 0x56033046fc7b6bab,
};

// Real is Float80 or the equivalent long double of x86-64.
template <class Real>
class SeriesKernels final : public MathKernels {
 public:
  SeriesKernels() {
    FillSeries(sin_, [](int i) { return -(2 * i + 2) * (2 * i + 3); });
    FillSeries(cos_, [](int i) { return -(2 * i + 1) * (2 * i + 2); });
    FillSeries(sinh_, [](int i) { return (2 * i + 2) * (2 * i + 3); });
    FillSeries(exp_, [](int i) { return i + 1; });
    for (int i = 0; i < std::ssize(log_); ++i) log_[i] = Real(2) / (2 * i + 3);
    Real term = 1;  // of the derivative, 1/sqrt(1 - x*x)
    for (int i = 0; i < std::ssize(asin_); ++i) {
      asin_[i] = term / (2 * i + 1);
      term = term * (Real(2 * i + 1) / (2 * i + 2));
    }
  }

  double Sin(double x) const override { return Round(SineOf(Reduce(x), 0)); }
  double Cos(double x) const override { return Round(SineOf(Reduce(x), 1)); }
  double Tan(double x) const override {
    const Angle angle = Reduce(x);
    return Round(SineOf(angle, 0) / SineOf(angle, 1));
  }

  double Asin(double x) const override {
    if (x < 0) return -Asin(-x);
    return Round(x <= 0.5 ? ArcSineOfSmall(x) : half_pi_ - ArcCosineOfLarge(x) + half_pi_rest_);
  }
  double Acos(double x) const override {
    if (x > 0.5) return Round(ArcCosineOfLarge(x));
    return Round(x < -0.5 ? 2 * half_pi_ - ArcCosineOfLarge(-x) : half_pi_ - ArcSineOfSmall(x));
  }
  double Atan(double x) const override {
    return std::copysign(Round(ArcTangentOf(std::fabs(x))), x);
  }
  double Atan2(double y, double x) const override {
    Real angle = 0;  // to the x axis
    if (std::isinf(y) && std::isinf(x)) {
      angle = half_pi_ / 2;
    } else if (y != 0) {
      angle = ArcTangentOf(Real(std::fabs(y)) / std::fabs(x));
    }
    return std::copysign(Round(std::signbit(x) ? 2 * half_pi_ - angle : angle), y);
  }

  double Exp(double x) const override { return Round(ExponentialOf(x)); }
  double Log(double x) const override {
    const Pair result = LogarithmOf(x);
    return Round(result.high + result.low);
  }
  double Log10(double x) const override {
    const Pair result = LogarithmOf(x);
    return Round((result.high + result.low) * log10_of_e_);
  }
  double Pow(double x, double y) const override {
    const Pair logarithm = LogarithmOf(x);
    const Pair product = ExactProduct(logarithm.high, y);
    return Round(ExponentialOf(product.high, product.low + logarithm.low * y));
  }

  double Sinh(double x) const override {
    if (std::fabs(x) < 1) return Round(HyperbolicSineOfSmall(x));
    const Real power = ExponentialOf(std::fabs(x));
    return std::copysign(Round((power - 1 / power) / 2), x);
  }
  double Cosh(double x) const override {
    const Real power = ExponentialOf(std::fabs(x));
    return Round((power + 1 / power) / 2);
  }
  double Tanh(double x) const override {
    if (std::fabs(x) < 0.5) {
      const Real sine = HyperbolicSineOfSmall(x);
      return Round(sine / sqrt(1 + sine * sine));
    }
    return std::copysign(Round(1 - 2 / (ExponentialOf(2 * Real(std::fabs(x))) + 1)), x);
  }

 private:
  // The number high + low.
  struct Pair {
    Real high;
    Real low;
  };
  // The angle quarters * pi/2 + rest, where |rest| <= pi/4.
  struct Angle {
    int quarters;
    Real rest;
  };

  static double Round(Real x) { return static_cast<double>(x); }
  static int NearestInteger(Real x) {
    return static_cast<int>(static_cast<int64_t>(x + (x < 0 ? -0.5 : 0.5)));
  }
  static Real Exactly(uint64_t bits) {
    return Real(static_cast<uint32_t>(bits >> 32)) * 0x1p32 + static_cast<uint32_t>(bits);
  }

  // Knuth's two-sum.
  static Pair ExactSum(Real a, Real b) {
    const Real sum = a + b;
    const Real b_part = sum - a;
    return {sum, (a - (sum - b_part)) + (b - b_part)};
  }
  // Dekker's product: halves of 32 bits multiply without rounding.
  static Pair ExactProduct(Real a, Real b) {
    const auto split = [](Real x) -> Pair {
      const Real scaled = x * 0x1.00000001p32;
      const Real high = scaled - (scaled - x);
      return {high, x - high};
    };
    const Pair x = split(a);
    const Pair y = split(b);
    const Real product = a * b;
    return {product,
            ((x.high * y.high - product) + x.high * y.low + x.low * y.high) + x.low * y.low};
  }

  static void FillSeries(auto& terms, int (*divisor)(int)) {
    terms[0] = 1;
    for (int i = 0; i + 1 < std::ssize(terms); ++i) terms[i + 1] = terms[i] / divisor(i);
  }
  static Real Horner(const auto& terms, Real x) {
    Real sum = terms.back();
    for (size_t i = terms.size() - 1; i-- > 0;) sum = sum * x + terms[i];
    return sum;
  }
  // Sums the even and odd powers separately. The number of terms is odd.
  static Real SplitHorner(const auto& terms, Real x) {
    const Real square = x * x;
    Real even = terms.back(), odd = 0;
    for (size_t i = terms.size() - 1; i >= 2; i -= 2) {
      odd = odd * square + terms[i - 1];
      even = even * square + terms[i - 2];
    }
    return even + odd * x;
  }

  Angle Reduce(double radians) const {
    if (std::fabs(radians) > M_PI) {
      const Angle angle = ReduceLarge(std::fabs(radians));
      return radians > 0 ? angle : Angle{-angle.quarters, -angle.rest};
    }
    const int quarters = NearestInteger(radians / half_pi_);
    return {quarters, (radians - quarters * half_pi_) - quarters * half_pi_rest_};
  }
  // Payne and Hanek's reduction: the product with 2/pi is needed only modulo 4.
  Angle ReduceLarge(double radians) const {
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
    // Rounds to the nearest quarter.
    const bool negative = high >> 63 != 0;
    if (negative) {
      ++quarters;
      low = ~low + 1;
      high = ~high + (low == 0 ? 1 : 0);
    }
    const Real turn = Exactly(high) * 0x1p-64 + Exactly(low) * 0x1p-128;
    return {quarters, (negative ? -turn : turn) * half_pi_};
  }

  Real SineOf(Angle angle, int added_quarters) const {
    const int quarters = (angle.quarters + added_quarters) & 3;
    const Real square = angle.rest * angle.rest;
    const Real result =
        quarters % 2 == 0 ? angle.rest * SplitHorner(sin_, square) : SplitHorner(cos_, square);
    return quarters < 2 ? result : -result;
  }
  Real HyperbolicSineOfSmall(Real x) const { return x * Horner(sinh_, x * x); }
  Real ArcSineOfSmall(Real x) const { return x * SplitHorner(asin_, x * x); }
  Real ArcCosineOfLarge(Real x) const { return 2 * ArcSineOfSmall(sqrt((1 - x) / 2)); }
  // x is not negative and may be infinite.
  Real ArcTangentOf(Real x) const {
    if (x > 1) return half_pi_ - ArcTangentOf(1 / x);
    const Real half = x / (1 + sqrt(1 + x * x));  // the tangent of half the angle
    return 2 * ArcSineOfSmall(half / sqrt(1 + half * half));
  }

  Pair LogarithmOf(double x) const {
    int exponent;
    double fraction = std::frexp(x, &exponent);
    if (fraction < M_SQRT1_2) {
      fraction *= 2;
      --exponent;
    }
    // ln f = 2 (s + s^3/3 + s^5/5 + ...), where s = (f - 1)/(f + 1).
    const Real above = Real(fraction) - 1;
    const Real sum = Real(fraction) + 1;
    const Real s = above / sum;
    const Pair product = ExactProduct(s, sum);
    const Real s_rest = ((above - product.high) - product.low) / sum;
    const Real square = s * s;
    const Pair head = ExactSum(exponent * ln2_, 2 * s);
    const Real tail = exponent * ln2_rest_ + (2 * s_rest + s * square * Horner(log_, square));
    return {head.high, head.low + tail};
  }
  // e^(high + low)
  Real ExponentialOf(Real high, Real low = 0) const {
    if (high > 11'000) return HUGE_VAL;
    if (high < -11'000) return 0;
    const int exponent = NearestInteger(high * log2_of_e_);
    const Real rest = (high - exponent * ln2_) + (low - exponent * ln2_rest_);
    return ldexp(Horner(exp_, rest), exponent);
  }

  const Real half_pi_ = Exactly(0xc90fdaa22168c235) * 0x1p-63;
  const Real half_pi_rest_ = Exactly(0x76733ae8fe47c65e) * -0x1p-128;
  const Real ln2_ = 0x162e42fefa39efp-53;
  const Real ln2_rest_ = Exactly(0xd5e4f1d9cc01f97b) * 0x1p-119;
  const Real log2_of_e_ = Exactly(0xb8aa3b295c17f0bc) * 0x1p-63;
  const Real log10_of_e_ = Exactly(0xde5bd8a937287195) * 0x1p-65;

  std::array<Real, 11> sin_;
  std::array<Real, 11> cos_;
  std::array<Real, 33> asin_;
  std::array<Real, 12> sinh_;
  std::array<Real, 18> exp_;
  std::array<Real, 13> log_;
};

template <class Real>
const MathKernels& Instance() {
  static const SeriesKernels<Real> kernels;
  return kernels;
}

}  // namespace

const MathKernels& LegacyMath() {
  constexpr bool kHasX87 = std::numeric_limits<long double>::digits == 64;
  return Instance<std::conditional_t<kHasX87, long double, Float80>>();
}

const MathKernels& EmulatedLegacyMath() { return Instance<Float80>(); }

}  // namespace metastore
