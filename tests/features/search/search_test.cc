#include "features/search/search.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "acl/user.h"
#include "commands/core/command_table.h"
#include "engine/core/metered_view.h"
#include "engine/core/released_versions.h"
#include "features/search/access.h"
#include "features/search/index_trees.h"
#include "features/search/indexer.h"
#include "features/search/query_parser.h"
#include "features/search/searcher.h"
#include "tests/features/search/node.h"
#include "types/core/keyspace_rows.h"

namespace metastore::search {
namespace {

testing::AssertionResult Has(const std::string& text, std::string_view part) {
  if (text.find(part) != std::string::npos) return testing::AssertionSuccess();
  return testing::AssertionFailure() << text;
}

class SearchTest : public testing::Test {
 protected:
  SearchTest() { Configure({{"module-rules", "redis-8.8"}}); }

  std::string Do(std::string_view line) { return node_.Do(line); }
  std::string Keys(const std::string& query, std::string_view options = "") {
    Command command = {"FT.SEARCH", "i", query, "NOCONTENT"};
    for (std::string& word : Split(options)) command.push_back(std::move(word));
    return Show(node_.Apply({command}));
  }
  std::string Info(std::string_view name) {
    const resp::Value info = node_.Apply({{"FT.INFO", "i"}});
    for (size_t i = 0; i < info.children.size(); i += 2) {
      if (info.children[i].text == name) return Show(info.children[i + 1]);
    }
    return Show(info);
  }
  // "half" has two tags, "rare" has 20 documents for each, and "n" is unique.
  void Fill(int first, int end) {
    std::vector<Command> commands;
    for (int i = first; i < end; ++i) {
      commands.push_back(Split(fmt::format("HSET k{} half {} rare {} n {}", i, i % 2, i / 20, i)));
    }
    node_.Apply(commands);
  }
  void Create() { ASSERT_EQ(Do("FT.CREATE i SCHEMA half TAG rare TAG n NUMERIC"), "OK"); }
  void Configure(const engine::SettingValues& values) { node_.Configure(values); }
  Result<Matches> FindWithin(const SearchLimits& limits, std::string_view query) {
    const std::unique_ptr<engine::View> view = node_.NewView();
    const Index index = *FindIndex(*view, "i");
    return FindMatches(*view, index,
                       {.query = *ParseQuery(query, index.definition), .limits = limits}, [] {});
  }

  Node node_;
};

TEST_F(SearchTest, RepliesHaveTheShapesThatClientsParse) {
  Do("HSET p:1 name Ann age 30");
  Do("FT.CREATE i PREFIX 1 p: SCHEMA name AS who TAG CASESENSITIVE age NUMERIC SORTABLE");
  EXPECT_EQ(Do("FT.SEARCH i *"), "[1 p:1 [name Ann age 30]]");
  EXPECT_EQ(Do("FT.SEARCH i * RETURN 5 who none age AS years"), "[1 p:1 [who Ann years 30]]");
  EXPECT_EQ(Do("FT.SEARCH i * RETURN 0"), "[1 p:1]");
  EXPECT_EQ(Do("FT.SEARCH i * LIMIT 0 0"), "[1]");
  EXPECT_EQ(Do("FT._LIST"), "[i]");
  const resp::Value info = node_.Apply({{"FT.INFO", "i"}});
  EXPECT_EQ(Show(info.children[5]), "[key_type HASH prefixes [p:] default_score 1]");
  EXPECT_EQ(Show(info.children[7]),
            "[[identifier name attribute who type TAG SEPARATOR , CASESENSITIVE] "
            "[identifier age attribute age type NUMERIC SORTABLE]]");
  EXPECT_EQ(info.children[42].text, "percent_indexed");
  EXPECT_EQ(info.children[46].text, "cursor_stats");

  node_.protocol = 3;
  EXPECT_EQ(Do("FT.SEARCH i *"),
            "{attributes [] format STRING results [{id p:1 extra_attributes {name Ann age 30} "
            "values []}] total_results 1 warning []}");
  EXPECT_TRUE(
      Has(Info("attributes"), "{identifier age attribute age type NUMERIC flags [SORTABLE]}"));
}

TEST_F(SearchTest, JsonDocumentsAreReturnedWholeOrByPath) {
  Do("FT.CREATE i ON JSON SCHEMA $.name AS name TAG $.ok AS ok TAG $.x[*] AS x NUMERIC");
  Do(R"(JSON.SET d $ '{"name":"a,b","ok":true,"x":[1,2.5]}')");
  EXPECT_EQ(Do("FT.SEARCH i '@name:{a\\,b} @ok:{true} @x:[2 3]'"),
            R"([1 d [$ {"name":"a,b","ok":true,"x":[1,2.5]}]])");
  EXPECT_EQ(Do("FT.SEARCH i * RETURN 6 name $.x AS all $.none other"),
            "[1 d [name a,b all [1,2.5]]]");
  EXPECT_EQ(Do("FT.SEARCH i * RETURN 2 name x DIALECT 3"), R"([1 d [name ["a,b"] x [1,2.5]]])");
  EXPECT_TRUE(Has(Do("FT.CREATE bad ON JSON SCHEMA $.[ TAG"), "ERR"));
}

TEST_F(SearchTest, TheQueryLanguage) {
  Do("FT.CREATE i SCHEMA t TAG SEPARATOR ; INDEXEMPTY my-n NUMERIC hidden TAG NOINDEX");
  Do("HSET a t ' New  York ;\xc3\x89t\xc3\xa9' my-n -0 hidden x");
  Do(R"(HSET b t "a-b|c;\x00\xff" my-n 1.5)");
  Do("HSET c t ''");
  const std::pair<std::string, std::string> cases[] = {
      {"@t:{ new  york }", "[1 a]"},
      {"@t:{\xc3\xa9T\xc3\x89}", "[1 a]"},
      {R"(@t:{a\-b\|c})", "[1 b]"},
      {R"(@t:{"A-b|c"})", "[1 b]"},
      {std::string("@t:{\0\xff}", 7), "[1 b]"},
      {R"(@t:{""})", "[1 c]"},
      {"@t:{new*|$tag}", "[2 b a]"},
      {R"(@my\-n:[0 0])", "[1 a]"},
      {R"(@my\-n:[(0 inf])", "[1 b]"},
      {R"(@my\-n:[-$n ($n])", "[1 a]"},
      {R"(@my\-n>=1.5 | @my\-n<0)", "[1 b]"},
      {R"(@my\-n!=0)", "[2 b c]"},
      {R"(ismissing(@my\-n))", "[1 c]"},
      {R"((@t:{x} @t:{y}) | -@my\-n:[-inf +inf])", "[1 c]"},
      {"@hidden:{x}", "[0]"},
      {"@unknown:[1 2]", "[0]"}};
  for (const auto& [query, keys] : cases) {
    EXPECT_EQ(Keys(query, "PARAMS 4 tag a-b|c n 1.5"), keys) << query;
  }
  EXPECT_EQ(Keys("*", "FILTER my-n (0 +inf"), "[1 b]");
  EXPECT_EQ(Keys("*", "SORTBY hidden DESC"), "[3 a b c]");
}

TEST_F(SearchTest, ErrorsNameTheCauseAndThePosition) {
  Create();
  std::string many_tags = "@half:{a";
  for (size_t i = 0; i < kMaxQueryTerms; ++i) many_tags += "|a";
  const std::pair<std::string, std::string_view> queries[] = {
      {"(", "offset 1"},
      {"@half:{a} hello", "offset 10 near 'hello': the index has no TEXT field"},
      {"@half:{a", "offset 8 near '': expected '}'"},
      {"@n:[1 x]", "offset 6 near 'x]': expected a number"},
      {"@n:[1 2 3 km]", "expected ']'"},
      {"*=>[KNN 3 @v $b]", "VECTOR"},
      {"@n:{a}", "expected a TAG field"},
      {"* @x:{a}", "Unknown field at offset 2"},
      {"@half:{$p}", "No such parameter 'p'"},
      {"*)", "offset 1"},
      {std::string(kMaxQueryDepth + 1, '('), "128 levels"},
      {many_tags, "4096 tags"},
      {std::string(kMaxQueryBytes + 1, ' '), "131072 bytes"}};
  for (const auto& [query, error] : queries) EXPECT_TRUE(Has(Keys(query, "DIALECT 2"), error));
  const std::pair<std::string_view, std::string_view> commands[] = {
      {"FT.CREATE i SCHEMA a TAG", "Index already exists"},
      {"FT.CREATE x SCHEMA a TEXT PHONETIC dm:en", "PHONETIC is not supported"},
      {"FT.CREATE x SCHEMA a GEOSHAPE", "GEOSHAPE is not supported"},
      {"FT.CREATE x SCHEMA a VECTOR FLAT 0", "needs TYPE"},
      {"FT.CREATE x SCHEMA a TAG a NUMERIC", "Duplicate field"},
      {"FT.CREATE x PREFIX 9 SCHEMA a TAG", "too few arguments after PREFIX"},
      {"FT.PROFILE i *", "FT.PROFILE is not supported"},
      {"FT.SEARCH x *", "no such index"},
      {"FT.SEARCH i * LIMIT 0 1000001", "from 0 to 1000000"},
      {"FT.SEARCH i * SORTBY x", "nor in schema"}};
  for (const auto& [line, error] : commands) EXPECT_TRUE(Has(Do(line), error));
  EXPECT_TRUE(Has(Keys("@half:{$p|$p}", "PARAMS 2 p " + std::string(kMaxQueryBytes / 2, 'x')),
                  "131072 bytes"));
  EXPECT_EQ(Do("FT.DROPINDEX x"), "Unknown index name");
  node_.db = 1;
  EXPECT_EQ(Do("FT.CREATE x SCHEMA a TAG"), "Cannot create index on db != 0");
}

TEST_F(SearchTest, Version10HasOnlyTagsAndNumbers) {
  node_.version = engine::kBoundedWork;
  Create();
  for (const std::string type : {"TEXT", "GEO", "VECTOR"}) {
    EXPECT_TRUE(Has(Do("FT.CREATE x SCHEMA a " + type), type + " is not supported"));
  }
  EXPECT_TRUE(Has(Do("FT.AGGREGATE i *"), "FT.AGGREGATE is not supported. Indexes have"));
  EXPECT_TRUE(Has(Keys(""), "offset 0"));
  EXPECT_TRUE(Has(Keys("@half:{a} hello"), "offset 10 near 'hello': TEXT"));
  EXPECT_TRUE(Has(Keys("@n:[1 2 3 km]"), "GEO queries are not supported"));
  EXPECT_TRUE(Has(Keys("*=>[KNN 3 @v $b]", "DIALECT 2"), "VECTOR queries"));
}

TEST_F(SearchTest, ByTheOlderRulesKeysOverALimitAreStoredAndCounted) {
  Configure({{"module-rules", "0.3.0"}});
  Create();
  std::string many_tags;
  for (size_t i = 0; i <= kMaxDocumentValues; ++i) many_tags += std::to_string(i) + ",";
  const std::string long_key(kMaxKeyBytes + 1, 'k');
  node_.Apply({{"HSET", "a", "n", "one"},
               {"HSET", "b", "half", many_tags},
               {"HSET", "c", "half", std::string(kMaxTagBytes + 1, 't')},
               {"HSET", "d", "half", std::string(kMaxDocumentBytes + 1, ',')},
               {"HSET", long_key, "n", "1"}});
  EXPECT_EQ(Info("Index Errors"),
            "[indexing failures 5 last indexing error field 'n': the value is not a number "
            "last indexing error key a]");
  EXPECT_EQ(Keys("*"), "[0]");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());

  node_.Apply({{"HSET", "a", "n", "1"}, {"DEL", "b", "c", "d", long_key}});
  EXPECT_EQ(Info("hash_indexing_failures"), "0");
  EXPECT_EQ(Keys("*"), "[1 a]");
}

TEST_F(SearchTest, TheTextOfAllFieldsCountsEvenIfItMakesNoTags) {
  Configure({{"module-rules", "0.3.0"}});
  const std::string commas(kMaxDocumentBytes / 2 + 1, ',');
  Do("FT.CREATE one SCHEMA f TAG");
  Do("FT.CREATE i SCHEMA f TAG f AS again TAG");
  Do("FT.CREATE j ON JSON SCHEMA $.f TAG SEPARATOR , $.f AS again TAG SEPARATOR ,");
  node_.Apply({{"HSET", "h", "f", commas}, {"JSON.SET", "d", "$", R"({"f":")" + commas + "\"}"}});
  EXPECT_EQ(Do("FT.SEARCH one * NOCONTENT"), "[1 h]");
  for (const std::string index : {"i", "j"}) {
    EXPECT_TRUE(Has(Do("FT.INFO " + index), "field 'again': the indexed text exceeds"));
  }
}

TEST_F(SearchTest, NoLongValueHidesADocument) {
  Do("FT.CREATE i SCHEMA many TAG last TAG n NUMERIC");
  const std::string tag(kMaxTagBytes + 1, 't');
  std::string copies, members, crowd;
  for (int i = 0; i < 20'000; ++i) {
    copies += "same,";
    (i < 1100 ? members : crowd) += std::to_string(i) + ",";
  }
  node_.Apply({{"HSET", "long", "many", tag + "a", "n", "1"},
               {"HSET", "longer", "many", tag + "b", "n", "2"},
               {"HSET", "copies", "many", copies + "other", "n", "3"},
               {"HSET", "members", "many", members, "n", "4"}});
  EXPECT_EQ(Info("hash_indexing_failures"), "0");
  EXPECT_EQ(Keys("@many:{" + tag + "A}"), "[1 long]");
  EXPECT_EQ(Keys("@many:{ttt*} @n:[2 2]"), "[1 longer]");
  EXPECT_EQ(Keys("@many:{other|1099}", "SORTBY n"), "[2 copies members]");
  EXPECT_EQ(Keys("@n:[1 2]", "SORTBY many"), "[2 long longer]");
  EXPECT_EQ(Keys("@n:[1 2]", "SORTBY many DESC"), "[2 longer long]");
  EXPECT_TRUE(Has(Keys("@many:{*ta}"), "a tag above 4096 bytes"));
  node_.Apply({{"HSET", "crowd", "many", crowd, "last", "a,b"}});
  EXPECT_EQ(Keys("@many:{19999} @last:{b}"), "[1 crowd]");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

std::string ManyTags(int count) {
  std::string tags;
  for (int i = 0; i < count; ++i) tags += std::to_string(i) + ",";
  return tags;
}

TEST_F(SearchTest, AWriteOverALimitHasNoEffect) {
  Do("FT.CREATE i SCHEMA t TAG words TEXT");
  Do("FT.CREATE j ON JSON SCHEMA $.v[*] VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2");
  Do("HSET k t old");
  const std::vector<Command> writes = {{"HSET", "k", "t", ManyTags(100'000)},
                                       {"HSET", "k", "t", std::string(kMaxTextBytes + 1, 'x')},
                                       {"HSET", "k", "words", std::string(kMaxWordBytes + 1, 'x')},
                                       {"RENAME", "k", std::string(kMaxKeyBytes + 1, 'k')},
                                       {"JSON.SET", "d", "$", R"({"v":[[1],[2]]})"}};
  for (const Command& write : writes) {
    EXPECT_TRUE(Has(node_.Apply({write}).text, "cannot hold the key"));
  }
  EXPECT_EQ(Do("FT.SEARCH i @t:{old}"), "[1 k [t old]]");
  EXPECT_EQ(Do("DBSIZE"), "1");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(SearchTest, QueriesFailWhileAnOlderKeyExceedsALimit) {
  const std::string huge(kMaxTextBytes + 1, 'x');
  node_.Apply({{"HSET", "a", "t", huge}, {"HSET", "b", "t", huge}, {"HSET", "c", "t", huge}});
  Do("FT.CREATE i SCHEMA t TAG n NUMERIC");
  node_.FinishJobs();
  EXPECT_TRUE(Has(Keys("*"), "cannot hold the key 'a' (field 't': the indexed text exceeds"));
  EXPECT_EQ(Do("HSET a n 1"), "1");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
  Do("HSET a t x");
  Do("HSET b t x n wrong");
  EXPECT_TRUE(Has(Do("FT.AGGREGATE i *"), "cannot hold the key 'c'"));
  Do("DEL c");
  EXPECT_EQ(Keys("*"), "[1 a]");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(SearchTest, AnUpgradeCompletesPartialDocuments) {
  node_.version = engine::kWholeValues - 1;
  Do("FT.CREATE i SCHEMA t TAG");
  Do("FT.CREATE whole PREFIX 1 w SCHEMA t TAG");
  node_.Apply({{"HSET", "k", "t", ManyTags(6000)}});
  EXPECT_EQ(Keys("@t:{5999}"), "[0]");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());

  node_.version = engine::kWholeValues;
  EXPECT_TRUE(Has(Keys("@t:{5999}"), "cannot hold the key 'k'"));
  node_.FinishJobs();
  EXPECT_EQ(Keys("@t:{5999}"), "[1 k]");
  node_.Apply({{"HSET", "w", "t", ManyTags(6000)}});
  EXPECT_EQ(Do("FT.SEARCH whole @t:{5999} NOCONTENT"), "[1 w]");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(SearchTest, EachRuleSetGivesItsAnswers) {
  struct Case {
    std::string_view command, release03, redis88;
  };
  const Case cases[] = {
      {"FT.SEARCH i '-@t:{b} @n:[1 1]' NOCONTENT", "[0]", "[2 b c]"},
      {"FT.SEARCH i '-@t:{b} @n:[1 1]' NOCONTENT DIALECT 2", "[0]", "[0]"},
      {"FT.SEARCH i '@t:{b} @n:[1 1]|@n:[3 3]' NOCONTENT", "[2 a c]", "[1 a]"},
      {R"(FT.SEARCH i "@t:{'z'}" NOCONTENT)", "[1 a]", "[1 a]"},
      {R"(FT.SEARCH i '@t:{"c\7"}' NOCONTENT)", "[1 c]", "[1 c]"},
      {"FT.SEARCH i * NOCONTENT SORTBY t", "[3 a b c]", "[3 b a c]"},
      {"FT.SEARCH i * NOCONTENT SORTBY u", "[3 a b c]", "[3 b a c]"},
      {"FT.SEARCH i @t:{b,*} NOCONTENT", "[0]", "[0]"},
      {"FT.SEARCH i @t:{z} RETURN 2 n n", "[1 a [n 1.0]]", "[1 a [n 1.0]]"},
      {"FT.SEARCH i @t:{z} SORTBY u", "[1 a [t b,z n 1.0 x a]]", "[1 a [u a t b,z n 1.0 x a]]"},
      {"FT.SEARCH j @r:{dev} SORTBY r", R"([1 d [$ {"r":["dev"]}]])",
       R"([1 d [r dev $ {"r":["dev"]}]])"}};
  Configure({{"module-rules", "0.3.0"}});
  Do("FT.CREATE i SCHEMA t TAG n NUMERIC x AS u TAG SORTABLE UNF");
  Do("FT.CREATE j ON JSON SCHEMA $r[*] AS r TAG");
  Do("HSET a t b,z n 1.0 x a");
  Do("HSET b t b,c n 2 x B");
  Do(R"(HSET c t 'c\7' n 3 x c)");
  Do(R"(JSON.SET d $ '{"r":["dev"]}')");
  for (const Case& each : cases) EXPECT_EQ(Do(each.command), each.release03) << each.command;
  Configure({{"module-rules", "redis-8.8"}});
  node_.FinishJobs();
  for (const Case& each : cases) EXPECT_EQ(Do(each.command), each.redis88) << each.command;
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(SearchTest, InfoListsStopWordsOnlyIfTheyWereGiven) {
  Create();
  Do("FT.CREATE none STOPWORDS 0 SCHEMA t TAG");
  EXPECT_FALSE(Has(Do("FT.INFO i"), "stopwords_list"));
  EXPECT_TRUE(Has(Do("FT.INFO none"), "stopwords_list []"));
}

TEST_F(SearchTest, AnOlderIndexServesQueriesUntilItsSuccessorIsBuilt) {
  Configure({{"module-rules", "0.3.0"}});
  Create();
  Fill(0, 5000);
  node_.Apply({{"HSET", "long", "half", std::string(kMaxTagBytes + 1, 't')}});
  Configure({{"module-rules", "redis-8.8"}});
  node_.ApplyItem(kBuildIndex);
  node_.ApplyItem(kBuildIndex);
  Do("DEL k1");
  EXPECT_EQ(Info("indexing"), "1");
  EXPECT_EQ(Keys("*", "LIMIT 0 0"), "[4999]");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
  node_.FinishJobs();
  EXPECT_EQ(Keys("*", "LIMIT 0 0"), "[5000]");
  EXPECT_FALSE(FindOutgoing(node_.txn(), "i").has_value());
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(SearchTest, OnlySoManyIndexesCoverOneKey) {
  for (size_t i = 1; i < kMaxIndexesOfKey; ++i) {
    ASSERT_EQ(Do(fmt::format("FT.CREATE a{} PREFIX 3 a a ab SCHEMA f TAG", i)), "OK");
    ASSERT_EQ(Do(fmt::format("FT.CREATE b{0} PREFIX 1 b{0}: SCHEMA f TAG", i)), "OK");
  }
  EXPECT_EQ(Do("FT.CREATE abc PREFIX 1 abc SCHEMA f TAG"), "OK");
  EXPECT_EQ(Do("FT.CREATE abd PREFIX 2 abd b SCHEMA f TAG"), "OK");
  for (const std::string prefix : {"''", "ab", "abc", "abdx"}) {
    EXPECT_TRUE(Has(Do("FT.CREATE x PREFIX 1 " + prefix + " SCHEMA f TAG"), "at most 32 indexes"));
  }
}

// Each way in which apply deletes keys by itself must stop, although it has seen only a few keys.
TEST_F(SearchTest, OneEntryExpiresOrEvictsABoundedNumberOfRows) {
  constexpr int kKeys = 120;
  std::string tags;
  for (size_t i = 0; i < kMaxDocumentValues; ++i) tags += std::to_string(i) + ",";
  Create();
  for (const std::string_view way : {"expiry", "eviction", "expiry for space"}) {
    SCOPED_TRACE(way);
    Command victims;
    for (int i = 0; i < kKeys; ++i) {
      const std::string key = fmt::format("k{}", i);
      node_.Apply({{"HSET", key, "half", tags}, {"PEXPIRE", key, "10"}});
      victims.push_back(types::MetaKey(types::PrefixOf(node_.txn(), 0), key));
      victims.emplace_back(sizeof(uint64_t), '\0');  // any revision
    }
    if (way != "eviction") node_.Advance(10);
    if (way == "expiry") {
      node_.DeleteExpired();
    } else {
      Configure({{"maxmemory", "1"}, {"maxmemory-policy", "allkeys-random"}});
      node_.ApplyItem(replica::ItemKind::kEvict, victims);
      Configure({{"maxmemory", "0"}});
    }
    const int left = std::stoi(Info("num_docs"));
    EXPECT_GT(left, 0);
    EXPECT_LT(left, kKeys);
  }
}

TEST_F(SearchTest, SortingAPageCanPauseAndSkipsTheKeysBeforeIt) {
  Create();
  Fill(0, 100);
  const Index index = *FindIndex(node_.txn(), "i");
  const Condition all;
  const Order order(all, SortBy{.field = 2});
  FirstInOrder first(/*descending=*/false, 100);
  for (int i = 0; i < 100; ++i) {
    const std::string key = fmt::format("k{}", i);
    first.Offer(order.TermOf(*IndexTrees(node_.txn(), index).Find(key)), {key});
  }
  int steps = 0;
  Lines keys;
  for (const Match& match : first.Take(97, [&steps] { ++steps; })) keys.push_back(match.key);
  EXPECT_EQ(keys, (Lines{"k97", "k98", "k99"}));
  EXPECT_EQ(steps, 3);
}

TEST_F(SearchTest, ADeletionPaysForItsIndexRowsButExpiryIsNeverRefused) {
  Create();
  std::string tags;
  for (int i = 0; i < 1000; ++i) tags += std::to_string(i) + ",";
  Do("HSET a half " + tags);
  node_.budget_bytes = 32 << 10;
  EXPECT_TRUE(Has(Do("DEL a"), "OOM"));
  EXPECT_EQ(Keys("@half:{7}"), "[1 a]");
  EXPECT_EQ(Do("PEXPIRE a 1"), "1");
  node_.Advance(2);
  node_.DeleteExpired();
  EXPECT_EQ(Info("num_records"), "0");
}

TEST_F(SearchTest, TheIndexUpdatesOfOneCommandHaveAStepLimit) {
  // Scanning a long string takes many steps and little time.
  Do("FT.CREATE i ON JSON SCHEMA $[?(@==1)] AS one NUMERIC $.n AS n NUMERIC");
  node_.Apply({{"JSON.SET", "d", "$", R"({"n":0,"text":")" + std::string(2 << 20, 'x') + "\"}"}});
  Command many = {"JSON.MSET"};
  for (int i = 0; i < 20'000; ++i) many.insert(many.end(), {"d", "$.n", "1"});
  Command scripted = {"EVAL", "redis.pcall('JSON.MSET', unpack(ARGV, 1, 6000))", "0"};
  scripted.insert(scripted.end(), many.begin() + 1, many.end());
  for (const Command& command : {many, scripted}) {
    const uint64_t before = node_.txn().script_steps();
    EXPECT_TRUE(Has(Show(node_.Apply({command})), "updating the indexes exceeds"));
    EXPECT_LT(node_.txn().script_steps() - before, kMaxUpkeepSteps * 11 / 10);
    EXPECT_EQ(Keys("@n:[0 0]"), "[1 d]");
  }
  EXPECT_EQ(Do("JSON.MSET d $.n 2"), "OK");
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(SearchTest, InVersion10AnIndexCanMakeAWriteExceedTheBudgetButNotADeletion) {
  node_.version = engine::kBoundedWork;
  Create();
  std::string tags;
  for (int i = 0; i < 1000; ++i) tags += std::to_string(i) + ",";
  Do("HSET a half " + tags);
  node_.budget_bytes = 32 << 10;
  EXPECT_TRUE(Has(Do("HSET b half " + tags), "OOM"));
  EXPECT_EQ(Keys("@half:{7}"), "[1 a]");
  EXPECT_EQ(Do("DEL a"), "1");
  EXPECT_EQ(Info("num_records"), "0");
}

TEST_F(SearchTest, FlushingDatabaseZeroDropsIndexesEvenIfItIsEmpty) {
  Create();
  node_.db = 1;
  Do("FLUSHDB");
  EXPECT_EQ(Do("FT._LIST"), "[i]");
  Do("FLUSHALL");
  EXPECT_EQ(Do("FT._LIST"), "[]");
}

TEST_F(SearchTest, RestoredAndMovedKeysAreIndexed) {
  Create();
  node_.db = 1;
  Do("HSET a n 1");
  const std::string dump = node_.Apply({{"DUMP", "a"}}).text;
  Do("MOVE a 0");
  node_.db = 0;
  node_.Apply({{"RESTORE", "b", "0", dump}});
  EXPECT_EQ(Keys("@n:[1 1]"), "[2 a b]");
}

TEST_F(SearchTest, AReadThatMeetsAnOverdueMatchAsksForAnEntry) {
  Create();
  Fill(0, 100);
  Do("PEXPIRE k99 10");
  const std::unique_ptr<engine::View> view = node_.NewView(/*ahead_ms=*/20);
  node_.Read(*view, Split("FT.SEARCH i @half:{0} LIMIT 0 0"));
  EXPECT_FALSE(view->TakeMetOverdue());
  node_.Read(*view, Split("FT.SEARCH i @half:{1} LIMIT 0 0"));
  EXPECT_TRUE(view->TakeMetOverdue());
  node_.Advance(20);
  EXPECT_EQ(Keys("@half:{1}", "LIMIT 0 0"), "[49]");
}

TEST_F(SearchTest, DuringABuildAQueryIsCompleteOrRefused) {
  Fill(0, 5000);
  Create();
  EXPECT_EQ(Info("indexing"), "1");
  EXPECT_GT(std::stod(Info("percent_indexed")), 0);
  EXPECT_LT(std::stoi(Info("num_docs")), 2500);
  EXPECT_EQ(Keys("@half:{1}", "SORTBY n DESC LIMIT 0 2"), "[2500 k4999 k4997]");
  EXPECT_TRUE(Has(FindWithin({.unvisited_keys = 100}, "*").status().message(),
                  "TRYAGAIN the index 'i' is still being built"));
  EXPECT_EQ(node_.RestartAndCheck(), Lines());

  EXPECT_GT(node_.FinishJobs(), 1);
  EXPECT_EQ(Info("percent_indexed"), "1");
  EXPECT_EQ(Info("num_docs"), "5000");
}

TEST_F(SearchTest, AQueryOverItsLimitsIsRefused) {
  Create();
  Fill(0, 100);
  EXPECT_EQ(FindWithin({.candidates = 20}, "@half:{1} @rare:{1}")->total, 10U);
  EXPECT_TRUE(Has(FindWithin({.candidates = 19}, "@half:{1} @rare:{1}").ToString(), "selective"));
  EXPECT_TRUE(Has(FindWithin({.steps = 100}, "@half:{1} @rare:{1}").ToString(), "selective"));
}

TEST_F(SearchTest, DroppingDeletesInStepsAndSparesWhatIsWrittenAfterwards) {
  for (const bool is_built : {false, true}) {
    Fill(0, 8000);
    Do("SET string 1");
    Create();
    if (is_built) node_.FinishJobs();
    EXPECT_EQ(Do("FT.DROPINDEX i DD"), "OK");
    EXPECT_GT(std::stoi(Do("DBSIZE")), 1000);
    Do("HSET k999 n 1");
    Do("SWAPDB 0 1");
    Do("HSET k998 n 1");
    EXPECT_EQ(node_.RestartAndCheck(), Lines());
    node_.FinishJobs();

    EXPECT_EQ(Do("KEYS *"), "[k998]");
    Do("SWAPDB 0 1");
    EXPECT_EQ(Do("EXISTS k999 string"), "2");
    EXPECT_EQ(Do("DBSIZE"), "2");
    // Nothing but the catalog's empty root is left.
    const std::unique_ptr<engine::View> view = node_.NewView();
    const auto rows =
        view->NewIterator(engine::Family::kData, engine::PageId{kCatalogId + 1, 0}.Key(), "");
    rows->Seek(engine::PageId{kCatalogId + 1, 0}.Key());
    EXPECT_FALSE(rows->Valid());
  }
}

TEST_F(SearchTest, TheOfflineCheckFindsRowsThatDisagreeWithTheKeys) {
  Create();
  Fill(0, 2);
  const Index index = *FindIndex(node_.txn(), "i");
  UpdateRows(node_.txn(), index, "ghost", *IndexTrees(node_.txn(), index).Find("k0"));
  node_.Advance(1);
  EXPECT_EQ(node_.RestartAndCheck(),
            Lines{"damage: system: the index 'i' has rows that belong to no key"});
  UpdateRows(node_.txn(), index, "k1", Status::NotFound());
  node_.Advance(1);
  EXPECT_EQ(node_.RestartAndCheck(),
            Lines{"damage: system: the index 'i' does not agree with the key 'k1'"});
}

TEST_F(SearchTest, ReadsFollowThePageAndTheMostSelectiveCondition) {
  const std::string_view queries[] = {"*",
                                      "* LIMIT 490 10",
                                      "* SORTBY n DESC LIMIT 490 10",
                                      "@half:{1} LIMIT 240 10",
                                      "@half:{0|1}",
                                      "-@half:{1}",
                                      "@half:{1} SORTBY n DESC",
                                      "@rare:{7} SORTBY n DESC",
                                      "'@n:[100 +inf]' SORTBY n LIMIT 390 10",
                                      "'@n:[100 +inf] @n:[-inf 1e9]'",
                                      "'@half:{1} @n:[0 +inf] @rare:{7}'",
                                      "'@rare:{7} | @n:[0 9]'"};
  const auto steps = [this](std::string_view query) {
    const std::unique_ptr<engine::View> view = node_.NewView();
    const engine::MeteredView metered(*view);
    const resp::Value reply = node_.Read(metered, Split("FT.SEARCH i " + std::string(query)));
    EXPECT_EQ(reply.children.size(), 21U) << query;
    return metered.script_steps();
  };
  Create();
  Fill(0, 500);
  std::vector<uint64_t> among_few;
  for (const std::string_view query : queries) among_few.push_back(steps(query));

  Fill(500, 15'000);
  for (size_t i = 0; i < among_few.size(); ++i) {
    EXPECT_LT(steps(queries[i]), 2 * among_few[i]) << queries[i];
  }
  EXPECT_LT(steps("'@n:[0 +inf]' LIMIT 14000 10"), 2 * among_few[0]);
}

TEST_F(SearchTest, AWriteReplacesOnlyThePostingsOfChangedFields) {
  Create();
  Fill(0, 100);
  const auto weight = [this](std::string_view line) {
    Do(line);
    return node_.txn().weight().bytes();
  };
  const uint64_t unindexed = weight("HSET k1 other 1"), one = weight("HSET k2 n 7"),
                 three = weight("HSET k3 n 7 half x rare x");
  EXPECT_GT(three - one, one - unindexed);
  Do("FT.DROPINDEX i");
  EXPECT_EQ(weight("HSET k4 other 1"), unindexed);
}

TEST(SearchReplicasTest, StepsDoNotDependOnCommitsOrRestarts) {
  std::vector<Command> writes, deletions;
  for (int i = 0; i < 6000; ++i) {
    writes.push_back(Split(fmt::format("HSET k{} n {}", i, i)));
    if (i % 4 == 0) deletions.push_back({"DEL", writes.back()[1]});
  }
  const auto run = [&](bool restarts) {
    Node node;
    const auto pause = [&] { return restarts ? node.RestartAndCheck() : Lines(); };
    node.Apply(writes);
    node.Do("FT.CREATE i SCHEMA n NUMERIC");
    node.Apply(deletions);
    EXPECT_EQ(pause(), Lines());
    node.ApplyItem(kBuildIndex);
    EXPECT_TRUE(BuildCursor(node.txn(), "i").has_value());
    node.Do("FT.DROPINDEX i DD");
    EXPECT_EQ(pause(), Lines());
    node.ApplyItem(kDeleteDocuments);
    return node.digest();
  };
  EXPECT_EQ(run(false), run(true));
}

TEST(SearchAccessTest, OneSelectorMustCoverEveryPrefix) {
  const auto may = [](std::initializer_list<std::string_view> rules, Access access) {
    commands::User user("u");
    for (const std::string_view rule : rules) CHECK_OK(user.SetRule(rule, server::FindCommandSpec));
    Definition definition;
    definition.prefixes = {"ab:", "ac*"};
    const std::string_view args[] = {"FT.SEARCH", "i", "*"};
    return CheckAccess(&user, *server::FindCommandSpec(args[0]), args, definition, access).ok();
  };
  EXPECT_TRUE(may({"+@all", "~a*"}, Access::kReadAndWrite));
  EXPECT_TRUE(may({"+@search", "%R~ab:*", "%R~a[c]*"}, Access::kRead));
  EXPECT_FALSE(may({"+@all", "%R~*"}, Access::kReadAndWrite));
  EXPECT_FALSE(may({"+@all", "%W~*"}, Access::kRead));
  EXPECT_FALSE(may({"+@all", "~ab:*"}, Access::kRead));
  EXPECT_FALSE(may({"+@all", "~ab:", "~ac*"}, Access::kRead));
  EXPECT_FALSE(may({"+@all", "~ab:*", "~ac\\*"}, Access::kRead));
  EXPECT_FALSE(may({"+@all", "~ab:*", "~ac[*"}, Access::kRead));
  EXPECT_FALSE(may({"+@all", "(+get ~*)"}, Access::kRead));
}

}  // namespace
}  // namespace metastore::search
