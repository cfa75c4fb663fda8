// The parser, the spelling of numbers, and regular expressions.
#include <gtest/gtest.h>

#include <bit>
#include <cmath>

#include "base/random.h"
#include "features/json/document.h"
#include "features/json/number.h"
#include "features/json/regex.h"
#include "tests/support/seed.h"

namespace metastore::json {
namespace {

using namespace std::string_view_literals;
using Cases = std::initializer_list<std::pair<std::string_view, std::string_view>>;

std::string Canonical(std::string_view text) {
  const Result<Text> parsed = ParseText(text);
  return parsed.ok() ? parsed->canonical : parsed.status().message();
}

TEST(JsonText, EachValueHasOneSpelling) {
  for (const auto& [text, expected] : Cases{
           {" { \"a\" : [ true , null ] ,\r\n\t\"\" : { } } ", R"({"a":[true,null],"":{}})"},
           {R"("\u0041\/\u00e9\ud83d\ude00\u001F\u0008\u0000\u007f")",
            "\"A/é😀\\u001f\\b\\u0000\x7f\""},
           {R"(["\"","\\","\\\"","a\\"])", R"(["\"","\\","\\\"","a\\"])"},
           {R"({"a":1,"b":{"x":1,"x":2},"\u0061":[3],"c":4})", R"({"a":[3],"b":{"x":2},"c":4})"},
           {"[-0,-0.0,2.0,2.50,1E2,0.00001,0.000001,15e-8,1e15,1e16,1e-400,5e-324]",
            "[0,-0.0,2.0,2.5,100.0,0.00001,1e-6,1.5e-7,1000000000000000.0,1e16,0.0,5e-324]"},
           {"[9223372036854775807,9223372036854775808,-9223372036854775808,0.30000000000000004]",
            "[9223372036854775807,9223372036854775808,-9223372036854775808,0.30000000000000004]"},
       }) {
    EXPECT_EQ(Canonical(text), expected);
  }
}

TEST(JsonText, EveryByteIsJudgedAtEveryOffsetOfAString) {
  for (size_t offset = 0; offset < 20; ++offset) {
    for (int byte = 0; byte < 256; ++byte) {
      const std::string text =
          "\"é" + std::string(offset, ' ') + static_cast<char>(byte) + "]]]]]]]]]\"";
      const bool is_ordinary = byte >= ' ' && byte < 0x80 && byte != '"' && byte != '\\';
      ASSERT_EQ(Canonical(text) == text, is_ordinary) << offset << ' ' << byte;
      ASSERT_EQ(ParseText(text).ok(), is_ordinary) << offset << ' ' << byte;
    }
  }
}

TEST(JsonText, NumbersMayOutgrowTheirTokens) {
  std::string text = "[0", expected = "[0";
  for (int i = 0; i < 100; ++i) text += ",1e15", expected += ",1000000000000000.0";
  EXPECT_EQ(Canonical(text + ",\"end\"]"), expected + ",\"end\"]");
}

TEST(JsonText, RepeatedNamesAreFoundInWideObjects) {
  std::string members;
  for (int i = 0; i < 200; ++i) members += ",\"" + std::to_string(i) + "\":0";
  EXPECT_EQ(Canonical("{\"x\":1" + members + ",\"x\":2}"), "{\"x\":2" + members + '}');
}

TEST(JsonText, NamesWhoseHashesCollideStayApart) {
  // So many names have some equal hashes of 32 bits.
  std::string first, second;
  for (int i = 0; i < 200'000; ++i) {
    first += ",\"" + std::to_string(i) + "\":0";
    second += ",\"" + std::to_string(i) + "\":1";
  }
  EXPECT_TRUE(Canonical("{\"x\":1" + first + second + '}') == "{\"x\":1" + second + '}');
}

TEST(JsonText, CostlyTokensReachTheLimitBeforeTheTextEnds) {
  for (const char* token : {"1.10,", R"("\u0041",)", R"({"a":1,"a":2},)"}) {
    std::string text = "[";
    while (text.size() < 100'000) text += token;
    Work work(nullptr, text.size());
    const Result<Text> parsed = WithinLimits([&] { return ParseText(text, &work); });
    EXPECT_TRUE(parsed.status().message().starts_with("ERR the JSON command exceeds")) << token;
  }
}

TEST(JsonText, ErrorsGiveTheOffsetOfTheFirstBadToken) {
  constexpr std::string_view kBadString =
      "1: the string is unterminated, or has a bad escape, control character or UTF-8";
  constexpr std::string_view kBadNumber = "1: the number is malformed or out of range";
  for (const auto& [text, expected] : Cases{{"", "0: expected a value"},
                                            {"[1, tru]", "4: expected a value"},
                                            {"[1,]", "3: expected a value"},
                                            {"[-1.5e+3 2]", "9: expected ',' or ']'"},
                                            {"[01]", "2: expected ',' or ']'"},
                                            {R"({"a\"" 1})", "7: expected ':'"},
                                            {R"({"a":false,})", "11: expected a member name"},
                                            {R"({"a":{}])", "7: expected ',' or '}'"},
                                            {"null x", "5: expected the end of the text"},
                                            {"1\0"sv, "1: expected the end of the text"},
                                            {"[\"a", kBadString},
                                            {"[\"\x1f\"]", kBadString},
                                            {"[\"\xc3\"]", kBadString},
                                            {R"(["\udc00"])", kBadString},
                                            {R"(["\ud800"])", kBadString},
                                            {"[1.]", kBadNumber},
                                            {"[2e308]", kBadNumber},
                                            {"[0e999]", kBadNumber},
                                            {"[0.01e309]", kBadNumber}}) {
    EXPECT_EQ(Canonical(text), "ERR invalid JSON at byte " + std::string(expected)) << text;
  }
}

TEST(JsonText, MutatedTextIsRefusedOrMadeCanonical) {
  constexpr std::string_view kBytes = "{}[]\",:\\u0d8e-+.1 tn\xc3\xa9\0"sv;
  Random random(test::Seed());
  for (int i = 0; i < 30'000; ++i) {
    std::string text = R"({"a":[1,-2.5e1,"\u00e9\"\\"],"e":{"a":null,"":true}})";
    for (uint64_t edits = 1 + random.Uniform(3); edits > 0; --edits) {
      text.replace(random.Uniform(text.size()), random.Uniform(3), random.Uniform(2),
                   kBytes[random.Uniform(kBytes.size())]);
    }
    const std::string once = Canonical(text);
    if (once.starts_with("ERR invalid JSON at byte ")) continue;
    ASSERT_EQ(Canonical(once), once) << text;
  }
}

TEST(JsonText, DoublesReadBackAndTheShortcutAgreesWithConversion) {
  Random random(test::Seed());
  for (int i = 0; i < 20'000; ++i) {
    const auto value = std::bit_cast<double>(random.Next());
    std::string text;
    if (!std::isfinite(value)) continue;
    AppendDouble(value, &text);
    ASSERT_EQ(DoubleOf(text), value);
    ASSERT_EQ(Canonical(text), text);
    const std::string decimal = std::to_string(random.Next() >> random.Uniform(64) >> 8) + '.' +
                                std::string(random.Uniform(8), '0') +
                                std::to_string(random.Next() >> random.Uniform(64) >> 8);
    ASSERT_EQ(Canonical(decimal), Canonical(decimal + "e0"));
  }
}

TEST(JsonText, IntegersAndDoublesCompareExactly) {
  EXPECT_TRUE(std::is_gt(CompareNumbers("9007199254740993", "9007199254740992.0")));
  EXPECT_TRUE(std::is_gt(CompareNumbers("9.223372036854776e18", "9223372036854775807")));
  EXPECT_TRUE(std::is_eq(CompareNumbers("0", "-0.0")));
}

bool Finds(std::string_view pattern, std::string_view text) {
  Work work(nullptr);
  return Regex::Compile(pattern, &work)->Search(text, &work);
}

TEST(JsonRegex, MatchesAnywhereInTheText) {
  const std::string_view cases[][3] = {// The pattern, a text with a match, and one without.
                                       {"b+c", "abbcd", "ac"},
                                       {"^a.c$", "aéc", "a\nc"},
                                       {"^(ab|c|)*d$", "abcabd", "ad"},
                                       {"^a{2,3}?$", "aaa", "aaaa"},
                                       {"^(?:a?){2}b{2,}$", "abbb", "aaabb"},
                                       {"[^a-c\\d]", "a1d", "a1c"},
                                       {"^[]x-]+$", "]-x", "y"},
                                       {"(?i)[^k]É", "xÉ", "KÉ"},
                                       {"\\bw\\S\\B\\w\\s", "a wxy\t", "awxy "},
                                       {"(a*)*\\$\\n", "$\n", "a\n"}};
  for (const auto& [pattern, with, without] : cases) {
    EXPECT_TRUE(Finds(pattern, with)) << pattern;
    EXPECT_FALSE(Finds(pattern, without)) << pattern;
  }
  EXPECT_TRUE(Finds("", ""));
}

TEST(JsonRegex, RefusesWhatItCannotMatchInLinearTime) {
  Work work(nullptr);
  for (const char* pattern : {"(a)\\1", "(?=a)", "a**", "a{2,1}", "a{", "[b-a]", "[a", "a)", "\\",
                              "(a{100}){100}", "[[:alpha:]]"}) {
    EXPECT_FALSE(Regex::Compile(pattern, &work).ok()) << pattern;
  }
  EXPECT_FALSE(Regex::Compile(std::string(33, '(') + std::string(33, ')'), &work).ok());
  EXPECT_FALSE(Regex::Compile(std::string(1025, 'a'), &work).ok());
}

TEST(JsonRegex, WorkIsLinearInTheText) {
  Work work(nullptr);
  EXPECT_FALSE(Regex::Compile("(a|aa)+(a*)*b", &work)->Search(std::string(10'000, 'a'), &work));
  EXPECT_GT(work.steps(), 10'000u);
  EXPECT_LT(work.steps(), 40 * 10'000u);
}

}  // namespace
}  // namespace metastore::json
