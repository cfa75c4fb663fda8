#include "base/algorithms/float80.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <string>

#include "base/random.h"
#include "tests/support/seed.h"

namespace metastore {
namespace {

std::string Sum(std::string_view a, std::string_view b = "0") {
  const std::optional<Float80> x = Float80::Parse(a), y = Float80::Parse(b);
  return x && y ? (*x + *y).ToString() : "refused";
}

TEST(Float80Test, PrintsSeventeenDecimalsWithoutTrailingZeros) {
  EXPECT_EQ(Sum("3.0e3", "200"), "3200");
  EXPECT_EQ(Sum("10.50", "0.1"), "10.6");
  EXPECT_EQ(Sum("1000", "1.8"), "1001.79999999999999999");
  EXPECT_EQ(Sum("-0", "-0"), "0");
  EXPECT_EQ(Sum("-1e-30"), "0");
  EXPECT_EQ(Sum("0.999999999999999999"), "1");
  EXPECT_EQ(Sum("0x1p-18"), "0.00000381469726562");
  EXPECT_EQ(Sum("-0x3p-18"), "-0.00001144409179688");
  EXPECT_EQ(Sum("-Infinity"), "-inf");
}

TEST(Float80Test, HasTheRangeOfTheX87Format) {
  EXPECT_EQ(Sum("0xffffffffffffffffp16320").size(), 4933u);
  EXPECT_EQ(Sum("0xffffffffffffffff.8p16320"), "refused");
  EXPECT_EQ(Sum("1e4932", "1e4932"), "inf");
  EXPECT_EQ(Sum("0x1.00000000000000000001p-16446"), "0");
  EXPECT_EQ(Sum("0x1p-16446"), "refused");
  EXPECT_EQ(Sum("0e99999999999999999999"), "0");
}

TEST(Float80Test, RefusesMalformedText) {
  for (const char* text : {"", ".", "-", "--1", " 1", "- 1", "1 ", "nan", "x", "0x", "0b1", "1@2",
                           "@inf@", "1e", "1p2", "1e99999999999", "1e-99999999999"}) {
    EXPECT_EQ(Sum(text), "refused") << text;
  }
  EXPECT_EQ(Sum({"1\0", 2}), "refused");
}

TEST(Float80Test, ADistantDigitBreaksATie) {
  for (const std::string tie : {"18446744073709551617.", "0x10000000000000001."}) {
    const std::string padded = tie + std::string(100'000, '0');
    EXPECT_EQ(Sum(padded), "18446744073709551616");
    EXPECT_EQ(Sum(padded + "7"), "18446744073709551618");
    EXPECT_EQ(Sum(padded + "7z"), "refused");
  }
  EXPECT_EQ(Sum(std::string(20'000, '3') + "e-20000"), "0.33333333333333333");
}

std::string SumOfLongDoubles(const std::string& a, const std::string& b) {
  long double sum = 0;
  for (const std::string& text : {a, b}) {
    char* end = nullptr;
    errno = 0;
    const long double value = std::strtold(text.c_str(), &end);
    if (text.empty() || text[0] == ' ' || *end != 0 || std::isnan(value)) return "refused";
    if (errno == ERANGE && (value == 0 || std::isinf(value))) return "refused";
    sum += value;
  }
  if (std::isnan(sum)) return "nan";
  char buffer[5000];
  std::string text(buffer, std::snprintf(buffer, sizeof buffer, "%.17Lf", sum));
  text.erase(text.find_last_not_of('0') + 1);
  if (text.back() == '.') text.pop_back();
  return text == "-0" ? "0" : text;
}

TEST(Float80Test, AgreesWithTheX87Unit) {
  if (std::numeric_limits<long double>::digits != 64) GTEST_SKIP() << "no x87 unit";
  constexpr const char* kPieces[] = {"-", "+",  ".",  ".", "0",   "0x",    "0X",  "e", "E-", "p",
                                     "f", "17", "49", " ", "inf", "inity", "nan", "@", "b"};
  Random random(test::Seed());
  const auto digits = [&random] {
    const uint64_t bits = random.Next();
    return std::to_string(bits >> random.Next() % 64);
  };
  for (int round = 0; round < 50'000; ++round) {
    std::string plain = digits() + ".", arbitrary;
    plain += digits();
    for (int i = 0; i <= round % 6; ++i) {
      arbitrary += random.Next() % 3 == 0 ? digits() : kPieces[random.Next() % std::size(kPieces)];
    }
    ASSERT_EQ(Sum(arbitrary), SumOfLongDoubles(arbitrary, "0")) << arbitrary;
    ASSERT_EQ(Sum(plain, arbitrary), SumOfLongDoubles(plain, arbitrary))
        << plain << " " << arbitrary;
  }
}

}  // namespace
}  // namespace metastore
