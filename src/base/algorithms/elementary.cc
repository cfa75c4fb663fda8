#include "base/algorithms/elementary.h"

#include <sleef.h>

#include <bit>
#include <cmath>
#include <initializer_list>
#include <utility>

#include "base/algorithms/x86_numbers.h"

namespace metastore {
namespace {

// The "cinz" functions give the same bits on all processors. SLEEF's others use fused multiply-add
// where it is available.
//
// SLEEF overflows slightly too early, at a point that depends on its release. Results near the
// largest double are therefore computed from their square root.
class SleefKernels final : public MathKernels {
 public:
  double Sin(double x) const override { return Sleef_cinz_sind1_u10purec(x); }
  double Cos(double x) const override { return Sleef_cinz_cosd1_u10purec(x); }
  double Asin(double x) const override { return Sleef_cinz_asind1_u10purec(x); }
  double Acos(double x) const override { return Sleef_cinz_acosd1_u10purec(x); }
  double Atan(double x) const override { return Sleef_cinz_atand1_u10purec(x); }
  double Atan2(double y, double x) const override { return Sleef_cinz_atan2d1_u10purec(y, x); }
  double Log(double x) const override { return Sleef_cinz_logd1_u10purec(x); }
  double Log10(double x) const override { return Sleef_cinz_log10d1_u10purec(x); }
  double Tanh(double x) const override { return Sleef_cinz_tanhd1_u10purec(x); }

  double Tan(double x) const override {
    // SLEEF halves the argument, which loses a bit of a subnormal.
    return std::isnormal(x) ? Sleef_cinz_tand1_u10purec(x) : x;
  }
  double Exp(double x) const override {
    // Scripts write e as math.exp(1), which SLEEF rounds the wrong way.
    if (x == 1) return M_E;
    return x > kLargeExponent ? LargeExp(x, 1) : Sleef_cinz_expd1_u10purec(x);
  }
  double Sinh(double x) const override {
    if (std::fabs(x) > kLargeExponent) return LargeExp(std::fabs(x), std::copysign(0.5, x));
    return Sleef_cinz_sinhd1_u10purec(x);
  }
  double Cosh(double x) const override {
    if (std::fabs(x) > kLargeExponent) return LargeExp(std::fabs(x), 0.5);
    return Sleef_cinz_coshd1_u10purec(x);
  }
  double Pow(double x, double y) const override {
    // The most common powers are faster and correctly rounded this way.
    if (y == 2) return x * x;
    if (y == 0.5) return std::sqrt(x);
    const double power = Sleef_cinz_powd1_u10purec(x, y);
    // The reciprocal of an exact integer is correctly rounded, so that 10^-5 equals 1e-5.
    if (y < 0 && power > 0x1p-53 && std::trunc(x) == x && std::trunc(y) == y) return 1 / Pow(x, -y);
    if (power < kLargePower) return power;
    const double root = Sleef_cinz_powd1_u10purec(x, y / 2);
    return root * root;
  }

 private:
  static constexpr double kLargeExponent = 709;
  static constexpr double kLargePower = 0x1.fffp1023;

  // factor * e^x
  static double LargeExp(double x, double factor) {
    const double root = Sleef_cinz_expd1_u10purec(x / 2);
    return factor * root * root;
  }
};

constexpr SleefKernels kSleef{};
constinit thread_local const MathKernels* selected = &kSleef;

// x >= 0, y != 0, and neither is NaN.
double PowerOfPositive(double x, double y) {
  if (x == 1) return 1;
  if (x == 0 || std::isinf(x)) return (x == 0) == (y < 0) ? HUGE_VAL : 0;
  if (std::isinf(y)) return (x > 1) == (y > 0) ? HUGE_VAL : 0;
  return selected->Pow(x, y);
}

}  // namespace

double Sine(double radians) {
  if (radians == 0 || std::isnan(radians)) return radians;
  return std::isinf(radians) ? x86::kInvalid : selected->Sin(radians);
}

double Cosine(double radians) {
  if (std::isnan(radians)) return radians;
  return std::isinf(radians) ? x86::kInvalid : selected->Cos(radians);
}

double Tangent(double radians) {
  if (radians == 0 || std::isnan(radians)) return radians;
  return std::isinf(radians) ? x86::kInvalid : selected->Tan(radians);
}

double ArcSine(double x) {
  if (x == 0 || std::isnan(x)) return x;
  return std::fabs(x) > 1 ? -x86::kInvalid : selected->Asin(x);
}

double ArcCosine(double x) {
  if (std::isnan(x)) return x;
  return std::fabs(x) > 1 ? -x86::kInvalid : selected->Acos(x);
}

double ArcTangent(double x) { return x == 0 || std::isnan(x) ? x : selected->Atan(x); }

double ArcTangent(double y, double x) {
  return std::isnan(x) || std::isnan(y) ? x86::NanOf(y, x) : selected->Atan2(y, x);
}

double Exponential(double x) { return std::isnan(x) ? x : selected->Exp(x); }

double Logarithm(double x) {
  if (std::isnan(x) || x == HUGE_VAL) return x;
  if (x == 0) return -HUGE_VAL;
  return x < 0 ? x86::kInvalid : selected->Log(x);
}

double DecimalLogarithm(double x) {
  if (std::isnan(x) || x == HUGE_VAL) return x;
  if (x == 0) return -HUGE_VAL;
  return x < 0 ? -x86::kInvalid : selected->Log10(x);
}

double Power(double x, double y) {
  if (y == 0 || x == 1) return 1;
  if (std::isnan(x) || std::isnan(y)) return x86::NanOf(y, x);
  const bool whole = std::trunc(y) == y;
  if (x < 0 && !whole && std::isfinite(x)) return x86::kInvalid;
  const double magnitude = PowerOfPositive(std::fabs(x), y);
  // -0 has a sign too. An infinite exponent counts as even.
  const bool negative = std::signbit(x) && whole && std::isfinite(y) && std::fmod(y, 2) != 0;
  return negative ? -magnitude : magnitude;
}

double HyperbolicSine(double x) { return std::isnan(x) ? x : selected->Sinh(x); }
double HyperbolicCosine(double x) { return std::isnan(x) ? x : selected->Cosh(x); }
double HyperbolicTangent(double x) { return std::isnan(x) ? x : selected->Tanh(x); }

const MathKernels& PortableMath() { return kSleef; }

MathScope::MathScope(const MathKernels& kernels) : previous_(std::exchange(selected, &kernels)) {}
MathScope::~MathScope() { selected = previous_; }

uint64_t MathFingerprint() {
  constexpr int kSamples = 2000;
  constexpr uint64_t kMultiplier = 0x9e3779b97f4a7c15;
  uint64_t hash = 0;
  for (int i = 1; i <= kSamples; ++i) {
    const double unit = static_cast<double>(static_cast<int64_t>(i * kMultiplier)) * 0x1p-63;
    // Every fourth argument is from the whole range of doubles.
    const double x = std::ldexp(unit, i % 4 == 0 ? i - kSamples / 2 : i % 11);
    const double positive = std::fabs(x);
    for (const double result :
         {Sine(x), Cosine(x), Tangent(x), ArcSine(unit), ArcCosine(unit), ArcTangent(x),
          ArcTangent(x, i % 7 - 3), Exponential(x), Logarithm(positive), DecimalLogarithm(positive),
          Power(positive, 20 * unit), HyperbolicSine(x), HyperbolicCosine(x),
          HyperbolicTangent(x)}) {
      hash = (std::rotl(hash, 23) ^ std::bit_cast<uint64_t>(result)) * kMultiplier;
    }
  }
  return hash;
}

}  // namespace metastore
