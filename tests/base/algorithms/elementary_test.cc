#include "base/algorithms/elementary.h"

#include <gtest/gtest.h>
#include <mpfr.h>

#include <bit>
#include <cmath>
#include <cstdint>
#include <limits>
#include <string>

#include "base/random.h"
#include "tests/support/seed.h"

namespace metastore {
namespace {

double Uniform(Random& random, double low, double high) {
  return low + (high - low) * static_cast<double>(random.Next() >> 11) * 0x1p-53;
}

// The distance, in units of the last place, from the result of a correctly rounded MPFR function.
template <class Function>
uint64_t ErrorOf(double result, Function function, double x, double y = 0) {
  MPFR_DECL_INIT(first, 53);
  MPFR_DECL_INIT(second, 53);
  mpfr_set_d(first, x, MPFR_RNDN);
  mpfr_set_d(second, y, MPFR_RNDN);
  if constexpr (requires { function(first, first, MPFR_RNDN); }) {
    function(first, first, MPFR_RNDN);
  } else {
    function(first, first, second, MPFR_RNDN);
  }
  const auto a = std::bit_cast<uint64_t>(result);
  const auto b = std::bit_cast<uint64_t>(mpfr_get_d(first, MPFR_RNDN));
  return a > b ? a - b : b - a;
}

TEST(ElementaryTest, ResultsAreWithinOneUnitOfTheLastPlace) {
  Random random(test::Seed());
  for (int round = 0; round < 2000; ++round) {
    const double unit = Uniform(random, -1, 1);
    const double x = std::ldexp(Uniform(random, -1, 1), round % 10);
    const double wide = round % 2 == 0 ? x : std::ldexp(unit, round - 1000);
    const double positive = std::fabs(wide);
    SCOPED_TRACE(round);
    ASSERT_LE(ErrorOf(Sine(wide), mpfr_sin, wide), 1u);
    ASSERT_LE(ErrorOf(Cosine(wide), mpfr_cos, wide), 1u);
    ASSERT_LE(ErrorOf(Tangent(wide), mpfr_tan, wide), 1u);
    ASSERT_LE(ErrorOf(ArcSine(unit), mpfr_asin, unit), 1u);
    ASSERT_LE(ErrorOf(ArcCosine(unit), mpfr_acos, unit), 1u);
    ASSERT_LE(ErrorOf(ArcTangent(wide), mpfr_atan, wide), 1u);
    ASSERT_LE(ErrorOf(ArcTangent(x, unit), mpfr_atan2, x, unit), 1u);
    ASSERT_LE(ErrorOf(Exponential(x), mpfr_exp, x), 1u);
    ASSERT_LE(ErrorOf(Logarithm(positive), mpfr_log, positive), 1u);
    ASSERT_LE(ErrorOf(DecimalLogarithm(positive), mpfr_log10, positive), 1u);
    ASSERT_LE(ErrorOf(Power(unit + 1.5, x), mpfr_pow, unit + 1.5, x), 1u);
    ASSERT_LE(ErrorOf(HyperbolicSine(x), mpfr_sinh, x), 1u);
    ASSERT_LE(ErrorOf(HyperbolicCosine(x), mpfr_cosh, x), 1u);
    ASSERT_LE(ErrorOf(HyperbolicTangent(x), mpfr_tanh, x), 1u);
  }
}

TEST(ElementaryTest, ResultsReachBothEndsOfTheRange) {
  EXPECT_LE(ErrorOf(Exponential(709.782712), mpfr_exp, 709.782712), 4u);
  EXPECT_LE(ErrorOf(HyperbolicSine(-710.4), mpfr_sinh, -710.4), 4u);
  EXPECT_LE(ErrorOf(HyperbolicCosine(-710.4), mpfr_cosh, -710.4), 4u);
  EXPECT_LE(ErrorOf(Power(2, 1023.999999), mpfr_pow, 2, 1023.999999), 4u);
  EXPECT_LE(ErrorOf(Power(1.4, 2000), mpfr_pow, 1.4, 2000), 1u);
  EXPECT_EQ(Tangent(-0x1p-1074), -0x1p-1074);
}

TEST(ElementaryTest, PowersOfTenEqualTheirLiterals) {
  for (int exponent = -22; exponent <= 22; ++exponent) {
    const double literal = std::stod("1e" + std::to_string(exponent));
    EXPECT_EQ(Power(10, exponent), literal);
    EXPECT_EQ(DecimalLogarithm(literal), exponent);
  }
}

TEST(ElementaryTest, WholePowersAreExact) {
  for (int base = -300; base <= 300; ++base) {
    double expected = 1;
    for (int exponent = 0; std::fabs(expected) < 0x1p53 && exponent < 60; ++exponent) {
      ASSERT_EQ(Power(base, exponent), expected) << base << "^" << exponent;
      expected *= base;
    }
  }
  EXPECT_EQ(Power(2, 1023), 0x1p1023);
  EXPECT_EQ(Power(2, -1074), 0x1p-1074);
  EXPECT_EQ(Power(2, 0.5), std::sqrt(2));
}

TEST(ElementaryTest, SpecialPowersAndLogarithmsFollowTheCStandard) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  EXPECT_EQ(Power(0, 0), 1);
  EXPECT_EQ(Power(NAN, 0), 1);
  EXPECT_EQ(Power(1, NAN), 1);
  EXPECT_EQ(Power(-1, kInfinity), 1);
  EXPECT_EQ(Power(0, -1), kInfinity);
  EXPECT_EQ(Power(-0.0, -3), -kInfinity);
  EXPECT_EQ(Power(-0.0, -2), kInfinity);
  EXPECT_TRUE(std::signbit(Power(-0.0, 3)));
  EXPECT_EQ(Power(0.5, kInfinity), 0);
  EXPECT_EQ(Power(0.5, -kInfinity), kInfinity);
  EXPECT_EQ(Power(-kInfinity, 3), -kInfinity);
  EXPECT_EQ(Power(-kInfinity, 0.5), kInfinity);
  EXPECT_TRUE(std::isnan(Power(-8, 1.0 / 3)));
  EXPECT_EQ(Power(10, 400), kInfinity);
  EXPECT_EQ(Power(10, -400), 0);
  EXPECT_EQ(Logarithm(0), -kInfinity);
  EXPECT_TRUE(std::isnan(Logarithm(-1)));
  EXPECT_EQ(DecimalLogarithm(1000), 3);
  EXPECT_EQ(Exponential(-kInfinity), 0);
  EXPECT_EQ(Exponential(1000), kInfinity);
  EXPECT_EQ(HyperbolicTangent(-kInfinity), -1);
  EXPECT_EQ(HyperbolicSine(-1000), -kInfinity);
}

TEST(ElementaryTest, SpecialAnglesFollowTheCLibrary) {
  for (double x : {0.0, -0.0, 1.0, -1.0, HUGE_VAL, -HUGE_VAL}) {
    for (double y : {0.0, -0.0, 1.0, -1.0, HUGE_VAL, -HUGE_VAL}) {
      EXPECT_EQ(ArcTangent(y, x), std::atan2(y, x)) << y << " " << x;
      EXPECT_EQ(std::signbit(ArcTangent(y, x)), std::signbit(std::atan2(y, x))) << y << " " << x;
    }
  }
  EXPECT_TRUE(std::isnan(Sine(HUGE_VAL)));
  EXPECT_TRUE(std::isnan(ArcSine(1.5)));
  EXPECT_TRUE(std::isnan(ArcCosine(-1.5)));
  EXPECT_TRUE(std::isnan(Tangent(NAN)));
  EXPECT_EQ(Sine(0), 0);
  EXPECT_EQ(Cosine(0), 1);
  EXPECT_EQ(Sine(M_PI_2), 1);
  EXPECT_EQ(Sine(-M_PI_2), -1);
  EXPECT_EQ(Cosine(M_PI), -1);
  EXPECT_EQ(ArcSine(0), 0);
  EXPECT_EQ(ArcSine(1), M_PI_2);
  EXPECT_EQ(Sine(M_PI), std::sin(M_PI));
  EXPECT_EQ(Cosine(M_PI_2), std::cos(M_PI_2));
}

TEST(ElementaryTest, EveryImplementationComputesItsRecordedBits) {
  for (const MathKernels* legacy : {&LegacyMath(), &EmulatedLegacyMath()}) {
    const MathScope scope(*legacy);
    EXPECT_EQ(MathFingerprint(), 0x656416aa7456e1f6u);
  }
  EXPECT_EQ(MathFingerprint(), kPortableMathFingerprint);
}

}  // namespace
}  // namespace metastore
