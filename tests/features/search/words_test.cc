// How text beyond ASCII is split and folded, and the options that choose fields and dialects.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "tests/features/search/follow.h"

namespace metastore::search {
namespace {

class WordsTest : public testing::Test {
 protected:
  WordsTest() { node_.Configure({{"module-rules", "redis-8.8"}}); }

  // The answer must be the same from the document and from the postings.
  bool Finds(const std::string& text, const std::string& query, const std::string& options = "") {
    node_.Do("FT.DROPINDEX i");
    node_.Do("FT.CREATE i " + options + " SCHEMA t TEXT");
    node_.Apply({{"HSET", "k", "t", text}});
    const Command command = {"FT.SEARCH", "i", query, "NOCONTENT", "PARAMS", "2", "p", "北京"};
    const std::string read = Show(node_.Read(command));
    FollowToTheEnd(&node_, &follower_, &now_ms_);
    EXPECT_EQ(Show(node_.Read(command)), read);
    EXPECT_TRUE(read == "[1 k]" || read == "[0]") << read;
    return read == "[1 k]";
  }
  std::string Read(const std::string& line) { return Show(node_.Read(Split(line))); }

  Node node_;
  const engine::ScratchDirectory checkpoints_;
  Follower follower_{{checkpoints_.path(), 1 << 20, /*min_documents=*/1}};
  int64_t now_ms_ = 0;
};

TEST_F(WordsTest, CaseIsFoldedInEveryAlphabet) {
  const std::pair<std::string, std::string> pairs[] = {
      {"ȚARA", "țara"},       {"VIỆT", "việt"},   {"Երևան", "երևան"},       {"Əli", "əli"},
      {"STRASSE", "straße"},  {"ΟΔΟΣ", "οδος"},   {"İstanbul", "istanbul"}, {"ＡＢＣ", "abc"},
      {"Cafe\u0301", "café"}, {"\xffX", "\xffx"}, {"so\u00adfar", "SOFAR"}};
  for (const auto& [one, other] : pairs) {
    EXPECT_TRUE(Finds(one, other)) << one;
    EXPECT_TRUE(Finds(other, one)) << one;
  }
  EXPECT_TRUE(Finds("ȚARA", "ța*"));
  EXPECT_TRUE(Finds("ISPARTA", "ısparta", "LANGUAGE turkish"));
  EXPECT_FALSE(Finds("café", "cafe"));
  EXPECT_FALSE(Finds("Și", "și", "STOPWORDS 1 ȘI"));
}

TEST_F(WordsTest, PunctuationAndSymbolsSeparateWords) {
  for (const std::string word :
       {"été", "hot", "100", "€", "🎉", "hot，été", "l’été", "\"très hot\""}) {
    EXPECT_TRUE(Finds("«l’été» très\u00a0hot—100€🎉", word)) << word;
  }
  EXPECT_TRUE(Finds("don’t", "don’t*"));
  EXPECT_TRUE(Finds("iPhone手机", "*e手机"));
  EXPECT_EQ(Read("FT.SEARCH i iPhone手机 SLOP 0 NOCONTENT"), "[1 k]");
  EXPECT_FALSE(Finds("a\\—b1", "b1"));
  EXPECT_TRUE(Finds("a\\—b1", "a\\—b1"));
}

TEST_F(WordsTest, AnyRowOfChineseOrJapaneseCharactersIsFound) {
  const std::string text = "我在北京大学用iPhone学习。東京でガラスを買う";
  for (const std::string query : {"北京", "京", "北京大学", "iphone学习", "北京，東京", "ｶﾞﾗｽ",
                                  "北*", "*北京*", "$p", "\"大学 用\"", "-南京"}) {
    EXPECT_TRUE(Finds(text, query)) << query;
  }
  for (const std::string query : {"京北", "北大", "カラス", "北京，南京"})
    EXPECT_FALSE(Finds(text, query)) << query;
}

TEST_F(WordsTest, InFieldsAndGeoFilterRestrictAQuery) {
  node_.Do("FT.CREATE i SCHEMA a TEXT b TEXT g GEO");
  node_.Do("HSET one a red g 13.4,52.5");
  node_.Do("HSET two b red g 2.3,48.8");
  EXPECT_EQ(Read("FT.SEARCH i red INFIELDS 1 b NOCONTENT"), "[1 two]");
  EXPECT_EQ(Read("FT.SEARCH i @a:red INFIELDS 1 b NOCONTENT"), "[0]");
  EXPECT_EQ(Read("FT.SEARCH i red GEOFILTER g 13 52 100 km NOCONTENT"), "[1 one]");
  EXPECT_EQ(Read("FT.SEARCH i red INFIELDS 1 g"),
            "ERR INFIELDS needs indexed TEXT fields, not 'g'");
  EXPECT_TRUE(Read("FT.SEARCH i red GEOFILTER g 13 52 1 yd").ends_with("the unit m, km, mi or ft"));
}

TEST_F(WordsTest, TheDefaultDialectCanBeSetAndAVectorNeedsNone) {
  node_.Do("FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2");
  node_.Do("HSET k v 1");
  const std::string nearest = "FT.SEARCH i '*=>[KNN 1 @v $p]' PARAMS 2 p 0 NOCONTENT";
  EXPECT_EQ(Read(nearest), "[1 k]");
  EXPECT_TRUE(Read(nearest + " DIALECT 1").ends_with("needs DIALECT 2"));
  EXPECT_EQ(node_.Do("FT.SEARCH i @none:{x}"), "[0]");
  node_.Configure({{"search-default-dialect", "2"}});
  EXPECT_TRUE(node_.Do("FT.SEARCH i @none:{x}").starts_with("Unknown field"));
  EXPECT_EQ(node_.Do("FT.SEARCH i @none:{x} DIALECT 1"), "[0]");
}

}  // namespace
}  // namespace metastore::search
