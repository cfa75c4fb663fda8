#include "base/algorithms/exponential.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstdint>
#include <cstring>
#include <limits>
#include <utility>

#include "base/random.h"
#include "tests/support/seed.h"

namespace metastore {
namespace {

double Uniform(Random& random, double low, double high) {
  return low + (high - low) * static_cast<double>(random.Next() >> 11) * 0x1p-53;
}

TEST(ExponentialTest, ResultsAreTheCLibrarysToTheLastBits) {
  Random random(test::Seed());
  constexpr int kRounds = 100'000;
  int differ = 0;
  for (int round = 0; round < kRounds; ++round) {
    const double x = Uniform(random, -20, 20);
    const double y = std::fabs(x) * std::pow(10, round % 8);
    for (auto [own, library] :
         {std::pair{Exponential(x), std::exp(x)}, std::pair{Logarithm(y), std::log(y)}}) {
      ASSERT_LE(std::fabs(own - library), std::fabs(library) * 0x1p-52) << x;
      differ += own != library;
    }
    // The C library's own are less exact here.
    for (auto [own, library] :
         {std::pair{DecimalLogarithm(y), std::log10(y)}, std::pair{HyperbolicSine(x), std::sinh(x)},
          std::pair{HyperbolicCosine(x), std::cosh(x)},
          std::pair{HyperbolicTangent(x), std::tanh(x)}}) {
      ASSERT_LE(std::fabs(own - library), std::fabs(library) * 0x1p-50) << x;
    }
  }
  EXPECT_LT(differ, kRounds / 50);
}

TEST(ExponentialTest, WholePowersAreExact) {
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

// std::pow is Power here too, so the expected values are those of the C standard.
TEST(ExponentialTest, SpecialValuesAreTheStandards) {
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

// Bits, so that a compiler or a machine that makes others of them is noticed.
TEST(ExponentialTest, BitsAreTheSameEverywhere) {
  uint64_t digest = 0;
  Random random(1);
  for (int i = 0; i < 10'000; ++i) {
    const double x = Uniform(random, 0, 30);
    const double y = Uniform(random, -30, 30);
    for (double result : {Power(x, y), Exponential(y), Logarithm(x), DecimalLogarithm(x),
                          HyperbolicSine(y), HyperbolicCosine(y), HyperbolicTangent(y)}) {
      uint64_t bits;
      std::memcpy(&bits, &result, sizeof bits);
      digest = (digest ^ bits) * 0x9e3779b97f4a7c15;
    }
  }
  EXPECT_EQ(digest, 6314486209648511376u);
}

}  // namespace
}  // namespace metastore
