#include <gtest/gtest.h>

#include <string>

#include "base/text/encodings.h"
#include "base/text/json.h"
#include "base/text/url.h"

namespace metastore {
namespace {

std::string InStyle(JsonStyle style) {
  std::string json;
  AppendJsonString("a\"\\/\n\t\b\f\r\x01\x7f\xc3\xa9\xe2\x80\xa8\xff", style, &json);
  return json;
}

TEST(JsonTest, EachStyleKeepsItsBytes) {
  EXPECT_EQ(InStyle(JsonStyle::kText),
            "\"a\\\"\\\\/\\n\\u0009\\u0008\\u000c\\u000d\\u0001\x7f\xc3\xa9\\u2028\\\\xff\"");
  EXPECT_EQ(InStyle(JsonStyle::kLog),
            "\"a\\\"\\\\/\\u000a\\u0009\\u0008\\u000c\\u000d\\u0001"
            "\x7f\xc3\xa9\xe2\x80\xa8\\\\xff\"");
  EXPECT_EQ(InStyle(JsonStyle::kAscii),
            "\"a\\\"\\\\/\\u000a\\u0009\\u0008\\u000c\\u000d\\u0001"
            "\\u007f\\u00c3\\u00a9\\u00e2\\u0080\\u00a8\\u00ff\"");
  EXPECT_EQ(InStyle(JsonStyle::kCjson),
            "\"a\\\"\\\\\\/\\n\\t\\b\\f\\r\\u0001\\u007f\xc3\xa9\xe2\x80\xa8\xff\"");
}

TEST(JsonTest, AnObjectHoldsOtherBytesThanUtf8AsBase64) {
  JsonObject json;
  json.AddNumber("n", UINT64_MAX);
  json.AddBytes("a", "\xc3\xa9");
  json.AddBytes("b", "\xff");
  EXPECT_EQ(json.Finish(), "{\"n\":18446744073709551615,\"a\":\"\xc3\xa9\",\"b_base64\":\"/w==\"}");
}

TEST(EncodingsTest, Utf8ExcludesOverlongFormsSurrogatesAndTruncatedCharacters) {
  EXPECT_TRUE(IsUtf8("a\xc2\x80\xed\x9f\xbf\xf4\x8f\xbf\xbf"));
  for (const char* text :
       {"\x80", "\xc1\xbf", "\xe0\x9f\xbf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xe2\x80"}) {
    EXPECT_FALSE(IsUtf8(text)) << text;
  }
}

TEST(EncodingsTest, CodePointsOfEveryLengthAreEncodedAndShownInAscii) {
  std::string text;
  for (const uint32_t code : {0x41, 0x80, 0x800, 0x10ffff}) AppendUtf8(code, &text);
  EXPECT_EQ(PrintableAscii(text), R"(A\xc2\x80\xe0\xa0\x80\xf4\x8f\xbf\xbf)");
  EXPECT_EQ(PrintableAscii(text, 2), R"(A\xc2...)");
  EXPECT_EQ(DecodeBase64(EncodeBase64(text)), text);
}

TEST(EncodingsTest, APercentSignNeedsTwoHexadecimalDigits) {
  std::string bytes;
  EXPECT_TRUE(PercentDecode("a%2f%2F+", &bytes));
  EXPECT_EQ(bytes, "a//+");
  for (const char* text : {"%", "a%2", "%2g"}) EXPECT_FALSE(PercentDecode(text, &bytes)) << text;
}

TEST(UrlTest, HasEveryPart) {
  const Url url("rediss://me:p@s/s@[::1]:7000/0?x");
  EXPECT_EQ(url.scheme, "rediss");
  EXPECT_EQ(url.credentials, "me:p@s/s");
  EXPECT_EQ(url.HostName(), "::1");
  EXPECT_EQ(url.PortNumber(), 7000);
  EXPECT_EQ(url.path, "/0?x");
}

TEST(UrlTest, AnHttpPathMayContainAnAtSign) {
  const Url url("HTTP://h:1/a@b");
  EXPECT_EQ(url.authority, "h:1");
  EXPECT_FALSE(url.credentials);
  EXPECT_EQ(url.path, "/a@b");
}

TEST(UrlTest, AnAbsentPortDiffersFromAnInvalidOne) {
  for (const char* text : {"", "h", "[::1]"}) EXPECT_FALSE(Url(text).port) << text;
  for (const char* text : {"h:", "h:0", "h:01", "h:65536", "h:-1"}) {
    EXPECT_TRUE(Url(text).port) << text;
    EXPECT_EQ(Url(text).PortNumber(), 0) << text;
  }
}

}  // namespace
}  // namespace metastore
