// The values, counts and functions of FT.AGGREGATE, and FT.HYBRID.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "engine/core/released_versions.h"
#include "tests/features/search/node.h"

namespace metastore::search {
namespace {

class AggregateTest : public testing::Test {
 protected:
  AggregateTest() {
    node_.Configure({{"module-rules", "redis-8.8"}});
    node_.Do("FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.n AS n NUMERIC $.k AS k TAG");
    node_.Do(R"(JSON.SET j:a $ '{"n":9,"k":"b","x":9}')");
    node_.Do(R"(JSON.SET j:b $ '{"n":[10,1],"k":"C","x":10}')");
    node_.Do(R"(JSON.SET j:c $ '{"n":200,"k":["b"],"x":200}')");
    node_.Do(R"(JSON.SET j:d $ '{"n":null,"k":"a"}')");
  }

  // Runs in apply, as in a script.
  std::string Rows(const std::string& steps) { return node_.Do("FT.AGGREGATE j * " + steps); }
  std::string Value(const std::string& expression) {
    const resp::Value reply =
        node_.Apply({{"FT.AGGREGATE", "j", "@n:[9 9]", "APPLY", expression, "AS", "v"}});
    if (reply.IsError()) return reply.text;
    const std::vector<resp::Value>& row = reply.children[1].children;
    return row.size() >= 2 && row.end()[-2].text == "v" ? Show(row.back()) : "missing";
  }

  Node node_;
};

TEST_F(AggregateTest, EveryDialectOfVersion15ComputesWithTheFirstValue) {
  node_.version = engine::kWholeValues - 1;
  for (const std::string dialect : {"1", "2", "3", "4"}) {
    const auto keys = [&](const std::string& steps) {
      return Rows("LOAD 1 __key " + steps + " GROUPBY 0 REDUCE TOLIST 1 __key AS l DIALECT " +
                  dialect);
    };
    EXPECT_EQ(Rows("GROUPBY 0 REDUCE SUM 1 @n AS s DIALECT " + dialect), "[1 [s 219]]");
    EXPECT_EQ(keys("FILTER '@n >= 10'"), "[1 [l [j:b j:c]]]");
    EXPECT_EQ(keys("FILTER \"@k == 'b'\""), "[1 [l [j:a j:c]]]");
    EXPECT_EQ(keys("FILTER !exists(@n)"), "[1 [l [j:d]]]");
    EXPECT_EQ(keys("SORTBY 2 @n DESC MAX 2"), "[1 [l [j:b j:c]]]");
    EXPECT_EQ(keys("SORTBY 2 @k DESC MAX 2"), "[1 [l [j:b j:c]]]");
    EXPECT_EQ(keys("LOAD 3 $.x AS x SORTBY 2 @x DESC MAX 1"), "[1 [l [j:c]]]");
  }
  EXPECT_EQ(Rows("LOAD 1 k SORTBY 2 @n DESC MAX 1 DIALECT 3"), R"([1 [k [["b"]] n [200]]])");
  EXPECT_EQ(Rows("GROUPBY 1 @k REDUCE MAX 1 @n AS m FILTER @m>99 DIALECT 3"),
            R"([1 [k ["b"] m 200]])");
}

TEST_F(AggregateTest, TheTotalIgnoresThePageIfItIsAskedFor) {
  EXPECT_EQ(Rows("LIMIT 0 0"), "[4]");
  EXPECT_EQ(Rows("WITHCOUNT SORTBY 1 @n LIMIT 0 1"), "[4 [n 9]]");
  EXPECT_EQ(Rows("WITHCOUNT SORTBY 1 @n MAX 1"), "[4 [n 9]]");
  EXPECT_EQ(Rows("WITHCOUNT FILTER exists(@n) LIMIT 2 1"), "[3 [n 200]]");
  EXPECT_EQ(Rows("WITHCOUNT GROUPBY 1 @k LIMIT 0 1"), "[3 [k C]]");
  EXPECT_EQ(Rows("SORTBY 1 @n LIMIT 0 1"), "[1 [n 9]]");
}

TEST_F(AggregateTest, LargeWholeNumbersKeepTheirDigits) {
  node_.Do("FT.CREATE h PREFIX 1 h: SCHEMA n NUMERIC");
  node_.Do("HSET h:1 n 1234567890123456789");
  EXPECT_EQ(node_.Do("FT.AGGREGATE h * LOAD 1 n"), "[1 [n 1234567890123456789]]");
  EXPECT_EQ(Value("2 ^ 63"), "9223372036854775808");
  EXPECT_EQ(Value("-1.2345678901234567e40"), "-1.2345678901234566e+40");
}

TEST_F(AggregateTest, FunctionsGiveTheirValues) {
  // 1709210096 is Thursday, 29 February 2024, at 12:34:56.
  const std::pair<std::string, std::string> cases[] = {
      {"+@n - +2", "7"},
      {"abs(-2) + ceil(1.2) * floor(-1.2) + SQRT(@n)", "1"},
      {"log2(2 ^ 29) == 29 && log(exp(0)) == 0", "1"},
      {"upper('é1z') == 'É1Z' && lower('ЖA') == 'жa'", "1"},
      {"strlen(substr('abcdef', 1, 3))", "3"},
      {"substr('abcdef', -2, -1)", "ef"},
      {"substr('abcdef', 1, -2)", "bcd"},
      {"substr('abc', 9, 1e300)", ""},
      {"startswith('abc', 'ab') + contains('banana', 'an')", "3"},
      {"format('%s%% of %s', @n, @k)", "9% of b"},
      {"split(' a, b,,c')", "[a b c]"},
      {"to_number('1e2') + strlen(to_str(123))", "103"},
      {"case(@n > 5, 'big', 'small')", "big"},
      {"geodistance('0,0', 0, 1)", "111226.3"},
      {"timefmt(1709210096)", "2024-02-29T12:34:56Z"},
      {"timefmt(day(1709210096), '%a %d %b %H:%M')", "Thu 29 Feb 00:00"},
      {"timefmt(month(1709210096) + minute(1709210096) - hour(1709210096))",
       "2024-02-01T00:34:00Z"},
      {"format('%s %s %s', year(-1), monthofyear(-1), dayofmonth(-1))", "1969 11 31"},
      {"dayofweek(1709210096) * 100 + dayofyear(1709210096)", "459"},
      {"parsetime('2024-02-29 13:34:56 +0100', '%F %T %z')", "1709210096"},
      {"parsetime('2023-02-29', '%F')", "missing"},
      {"abs(parsetime('x', '%F'))", "missing"},
      {"abs('x')", "ERR the function abs needs a number, not 'x'"},
      {"abs(1, 2)", "ERR the function abs cannot take 2 arguments"},
      {"format('%d%', 1)", "ERR format takes only %% and %s, with one argument for each %s"},
      {"timefmt(0, '%Q')", "ERR the time conversion '%Q' is not supported"},
      {"matched_terms()", "ERR the function 'matched_terms' is not supported"}};
  for (const auto& [expression, value] : cases) EXPECT_EQ(Value(expression), value) << expression;
  EXPECT_TRUE(Value("year(1709210096000)").starts_with("ERR the function year needs seconds"));
}

TEST_F(AggregateTest, GroupsAndReducersTakeEachElementOfAList) {
  EXPECT_EQ(Rows("GROUPBY 0 REDUCE SUM 1 @n AS s"), "[1 [s 220]]");
  node_.Do("JSON.SET j:b $.n 10");
  const std::string split = "FILTER @n>9 APPLY \"split(format('x,%s', @n))\" AS l ";
  EXPECT_EQ(Rows(split + "GROUPBY 1 @l REDUCE COUNT 0 AS c"),
            "[3 [l 10 c 1] [l 200 c 1] [l x c 2]]");
  EXPECT_EQ(Rows(split + "GROUPBY 0 REDUCE TOLIST 1 @l AS all"), "[1 [all [10 200 x]]]");
}

TEST_F(AggregateTest, EntriesOfVersion11ComputeWhatTheyDid) {
  node_.version = engine::kFullSearch;
  EXPECT_EQ(Rows("GROUPBY 0 REDUCE SUM 1 @n AS s DIALECT 3"), "[1 [s 0]]");
  EXPECT_EQ(Rows("WITHCOUNT SORTBY 1 @k LIMIT 0 1"), "[1 [k C]]");
  EXPECT_EQ(Value("2 ^ 63"), "9.22337203685e+18");
  EXPECT_EQ(Value("abs(1)"), "ERR the function 'abs' is not supported");
  EXPECT_EQ(node_.Do("FT.SEARCH j * INFIELDS 0"),
            "ERR the option INFIELDS of FT.SEARCH is not supported");
}

// By text, the order for "red" is a, b. By distance from 0, it is c, b, d, a.
class HybridTest : public testing::Test {
 protected:
  HybridTest() {
    node_.Configure({{"module-rules", "redis-8.8"}});
    node_.Do("FT.CREATE i SCHEMA t TEXT k TAG v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2");
    for (const char* line : {"HSET a t 'red red' k x v 9", "HSET b t 'red hat' k y v 1",
                             "HSET c t 'old hat' k x v 0", "HSET d t 'old map' k y v 3"}) {
      node_.Do(line);
    }
  }

  std::string Ask(const std::string& arguments) {
    const resp::Value reply = node_.Read(Split("FT.HYBRID i " + arguments + " PARAMS 2 p 0"));
    return reply.IsError() ? reply.text : Show(reply.children[1]) + Show(reply.children[3]);
  }

  Node node_;
};

TEST_F(HybridTest, ReciprocalRanksAreAdded) {
  EXPECT_EQ(Ask("SEARCH red VSIM @v $p KNN 2 K 2 COMBINE RRF 2 CONSTANT 0"),
            "3[[__key a __score 1] [__key b __score 1] [__key c __score 1]]");
  EXPECT_EQ(Ask("SEARCH red VSIM @v $p LIMIT 0 1"),
            fmt::format("4[[__key b __score {}]]", 2.0 / 62));
  EXPECT_EQ(Ask("SEARCH red VSIM @v 0 COMBINE RRF 2 WINDOW 1 LOAD 1 @__key"),
            "2[[__key a] [__key c]]");
  node_.protocol = 3;
  EXPECT_EQ(Show(node_.Read(Split("FT.HYBRID i SEARCH none VSIM @v 0 KNN 2 K 1 LOAD 1 @k"))),
            "{total_results 1 results [{k x}] warnings [] execution_time 0}");
}

TEST_F(HybridTest, PagesAreCutFromOneRanking) {
  for (int i = 0; i < 30; ++i)
    node_.Apply({{"HSET", fmt::format("k{}", i), "t", "red", "v", {static_cast<char>(90 - i)}}});
  std::string pages;
  for (const int offset : {0, 10, 20}) {
    const std::string page = Ask(fmt::format("SEARCH red VSIM @v $p LIMIT {} 10", offset));
    pages +=
        (pages.empty() ? page.substr(0, page.size() - 1) : " " + page.substr(3, page.size() - 4));
  }
  EXPECT_EQ(pages + "]",
            Ask("SEARCH red VSIM @v $p KNN 2 K 10 COMBINE RRF 2 WINDOW 20 LIMIT 0 30"));
}

TEST_F(HybridTest, ScoresAreWeighted) {
  EXPECT_EQ(Ask("SEARCH none VSIM @v $p RANGE 2 RADIUS 9 FILTER @k:{y} YIELD_SCORE_AS near "
                "COMBINE LINEAR 6 ALPHA 9 BETA 2 YIELD_SCORE_AS all LOAD 3 @__key AS id"),
            "2[[near 0.5 all 1 id b] [near 0.1 all 0.2 id d]]");
  EXPECT_EQ(
      Ask("SEARCH map SCORER BM25STD YIELD_SCORE_AS s VSIM @v $p COMBINE LINEAR 4 ALPHA 2 BETA 0 "
          "FILTER exists(@s) APPLY @__score/@s AS r GROUPBY 2 @r @k"),
      "1[[r 2 k y]]");
}

TEST_F(HybridTest, ErrorsNameTheCause) {
  const std::pair<std::string, std::string> cases[] = {
      {"VSIM @v $p SEARCH red", "ERR FT.HYBRID expects SEARCH instead of 'VSIM'"},
      {"SEARCH red VSIM @k $p", "ERR VSIM needs an indexed VECTOR field, not '@k'"},
      {"SEARCH red VSIM @v $q", "No such parameter 'q'"},
      {"SEARCH red VSIM @v $p RANGE 0", "ERR RANGE needs RADIUS"},
      {"SEARCH red VSIM @v $p COMBINE RRF 2 ALPHA 1", "ERR Unknown argument 'ALPHA'"},
      {"SEARCH '*=>[KNN 1 @v $p]' VSIM @v $p", "ERR in FT.HYBRID, only VSIM may have a vector"},
      {"SEARCH red VSIM @v $p YIELD_SCORE_AS k", "ERR the name 'k' of YIELD_SCORE_AS is in use"},
      {"SEARCH red VSIM @v $p WITHCURSOR",
       "ERR the option WITHCURSOR of FT.HYBRID is not supported"}};
  for (const auto& [arguments, error] : cases) EXPECT_EQ(Ask(arguments), error);
}

}  // namespace
}  // namespace metastore::search
