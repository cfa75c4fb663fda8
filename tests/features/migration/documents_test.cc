// Which differences between two JSON texts `metaStore compare` reports.
#include "features/migration/cli/compare/documents.h"

#include <gtest/gtest.h>

namespace metastore::migration {
namespace {

TEST(ComparedDocuments, HarmlessDifferencesAreIgnored) {
  const char* const cases[][2] = {{R"({"a":"\u00e9","b":[{}]})", R"({ "b":[{}], "a":"é" })"},
                                  {"0.9210986675838745", "0.9210986675838744"},
                                  {"[0.1,0.3]", "[0.10000000149011612,0.30000001192092896]"},
                                  {"[0.3333,65500.0]", "[0.333251953125,65504.0]"},
                                  {R"({"a":2})", R"({"a":2.0})"},
                                  {"[-0,1.50,1E2]", "[0,1.5,100.0]"},
                                  {"72057594037927952", "7.205759403792795e16"},
                                  {"100000000000000000000", "1e20"}};
  for (const auto& [a, b] : cases) {
    EXPECT_TRUE(AreSameDocument(a, b)) << a;
    EXPECT_TRUE(AreSameDocument(b, a)) << a;
  }
}

TEST(ComparedDocuments, OtherDifferencesAreSeen) {
  const char* const cases[][2] = {{"12345678901234567891", "12345678901234567892"},
                                  {"12345678901234567891", "1.2345678901234567e19"},
                                  {"9223372036854775808", "9.223372036854776e18"},
                                  {"9007199254740993", "9007199254740992.0"},
                                  {"123456789012345678901234567890", "1.2345678901234568e29"},
                                  {"0.9210986675838745", "0.921098667583875"},
                                  {"0.1", "0.10000000149011612"},
                                  {"[0.5]", "[0.5001]"},
                                  {"[2049]", "[2048.0]"},
                                  {"1", "-1"},
                                  {"1", R"("1")"},
                                  {"null", R"("null")"},
                                  {"[1,2]", "[2,1]"},
                                  {"[[1],2]", "[[1,2]]"},
                                  {"[]", "{}"},
                                  {R"({"a":1,"b":2})", R"({"a":2,"b":1})"},
                                  {"[1", "[1]"}};
  for (const auto& [a, b] : cases) {
    EXPECT_FALSE(AreSameDocument(a, b)) << a;
    EXPECT_FALSE(AreSameDocument(b, a)) << a;
  }
}

}  // namespace
}  // namespace metastore::migration
