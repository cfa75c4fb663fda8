// What each rule set answers where they differ. The replies for Redis 8.8 are those of RedisJSON.
#include "engine/core/cluster_settings.h"
#include "tests/features/json/json_fixture.h"

namespace metastore::test {
namespace {

class JsonRulesTest : public JsonTest {
 protected:
  enum Set : uint8_t { kVersion10, kRelease03, kRedis };

  void Follow(Set set) {
    txn_.set_machine_version(set == kVersion10 ? engine::kBoundedWork : engine::kRuleSets);
    txn_.Put(
        engine::Family::kSystem, engine::kClusterSettingsKey,
        engine::EncodeSettingValues({{"module-rules", set == kRedis ? "redis-8.8" : "0.3.0"}}));
    engine::LoadClusterSettings(txn_);
  }

  // The sets from `first` on give `now`, and the earlier ones `before`. Each is the reply and the
  // document that remains, with any error shortened to "-".
  void Expect(Set first, std::string_view document, const Words& command, std::string_view before,
              std::string_view now) {
    for (const Set set : {kVersion10, kRelease03, kRedis}) {
      Follow(set);
      Run({"DEL", "k"});
      if (!document.empty()) Store(document);
      std::string outcome = Ask(command);
      if (outcome.starts_with("-ERR")) outcome = "-";
      if (Get() != document) outcome += ' ' + Get();
      EXPECT_EQ(outcome, set >= first ? now : before) << "rule set " << int{set};
      EXPECT_EQ(Damage(), "");
    }
  }
};

TEST_F(JsonRulesTest, LargeIntegersAreExact) {
  Expect(kRelease03, "", {"JSON.SET", "k", "$", "[18446744073709551615,18446744073709551616]"},
         "+OK [1.8446744073709552e19,1.8446744073709552e19]",
         "+OK [18446744073709551615,1.8446744073709552e19]");
  Expect(kRelease03, "[0,12345678901234567891,12345678901234567892]",
         {"JSON.DEL", "k", "$[?(@==12345678901234567891)]"}, ":2 [0]",
         ":1 [0,12345678901234567892]");
  Store("[18446744073709551615,9223372036854775808,-1]");
  EXPECT_EQ(Get("$[?(@<1.8446744073709552e19&&@>9223372036854775808.0)]"),
            "[18446744073709551615]");
  EXPECT_EQ(Ask({"JSON.TYPE", "k", "[0]"}), "integer");
  EXPECT_EQ(Ask({"JSON.ARRINDEX", "k", ".", "9223372036854775808"}), ":1");
  EXPECT_EQ(Ask({"JSON.RESP", "k"}), "(+[ 18446744073709551615 9223372036854775808 :-1)");
}

TEST_F(JsonRulesTest, ArithmeticCoversAllIntegers) {
  Expect(kRelease03, "9223372036854775807", {"JSON.NUMINCRBY", "k", ".", "1"}, "-",
         "9223372036854775808 9223372036854775808");
  const std::string_view overflow = "-ERR numeric overflow";
  const std::string_view cases[][4] = {
      {"18446744073709551615", "JSON.NUMINCRBY", "1", overflow},
      {"18446744073709551615", "JSON.NUMINCRBY", "-9223372036854775808", "9223372036854775807"},
      {"-9223372036854775808", "JSON.NUMINCRBY", "-1", overflow},
      {"9223372036854775808", "JSON.NUMMULTBY", "-1", "-9223372036854775808"},
      {"9223372036854775809", "JSON.NUMMULTBY", "-1", overflow},
      {"18446744073709551615", "JSON.NUMMULTBY", "18446744073709551615", overflow},
      {"3", "JSON.NUMPOWBY", "40", "12157665459056928801"},
      {"-2", "JSON.NUMPOWBY", "63", "-9223372036854775808"},
      {"2", "JSON.NUMPOWBY", "64", overflow},
      {"-1", "JSON.NUMPOWBY", "18446744073709551615", "-1"}};
  for (const auto& [value, name, operand, result] : cases) {
    Store(value);
    EXPECT_EQ(Ask({name, "k", ".", operand}), result) << value << ' ' << name << ' ' << operand;
  }
  Store("18446744073709551614");
  protocol_ = 3;
  EXPECT_EQ(RunRaw({"JSON.NUMINCRBY", "k", ".", "1"}), "*1\r\n(18446744073709551615\r\n");
}

TEST_F(JsonRulesTest, RestoreRoundsLargeIntegersOnlyInOldEntries) {
  Store("[12345678901234567891]");
  Expect(kRelease03, "", {"RESTORE", "k", "0", Run({"DUMP", "k"}).text},
         "+OK [1.2345678901234567e19]", "+OK [12345678901234567891]");
}

TEST_F(JsonRulesTest, ReadsFollowTheVersionThatTheClusterRuns) {
  Follow(kVersion10);
  Store("[12345678901234567891]");
  txn_.Put(engine::Family::kSystem, engine::kEntrySettingsKey,
           engine::EncodeEntrySettings({.machine_version = engine::kBoundedWork}));
  txn_.set_machine_version(engine::kMachineVersion);  // as a View outside the log does
  EXPECT_EQ(Get("$[?(@==12345678901234567891)]"), "[1.2345678901234567e19]");
  EXPECT_EQ(Get("$[-2]"), "[]");
}

TEST_F(JsonRulesTest, FiltersCompareAnyMatch) {
  const std::string_view users = R"([{"n":1,"r":["admin","dev"]},{"n":2,"r":["dev","ops"]}])";
  Expect(kRedis, users, {"JSON.GET", "k", R"($[?(@.r[*]=="admin")].n)"}, "[]", "[1]");
  Expect(kRedis, users, {"JSON.GET", "k", R"($[?(@.r[*]=~"^o")].n)"}, "[]", "[2]");
  Expect(kRedis, users, {"JSON.GET", "k", "$[?(@.n<$[*].n)].n"}, "[]", "[1]");
  Expect(kRedis, users, {"JSON.GET", "k", "$[?(@.r[*]==$[0].r[*])].n"}, "[]", "[1,2]");
  Expect(kRedis, users, {"JSON.GET", "k", "$[?(@.x[*]!=1)].n"}, "[1,2]", "[1,2]");
  Expect(kRedis, users, {"JSON.DEL", "k", R"($[?(@.r[*]!="admin")])"}, ":2 nil",
         R"(:1 [{"n":1,"r":["admin","dev"]}])");
}

TEST_F(JsonRulesTest, BooleansAreOrderedAndNegativeIndexesClamped) {
  Expect(kRelease03, "[true,false,0]", {"JSON.GET", "k", "$[?(@>false)]"}, "[]", "[true]");
  Expect(kRelease03, "[true,false,0]", {"JSON.GET", "k", "$[?(@<true)]"}, "[]", "[false]");
  Expect(kRelease03, "[[1,2],[]]", {"JSON.GET", "k", "$[*][-3]"}, "[]", "[1]");
  Expect(kRelease03, "[1,2]", {"JSON.SET", "k", "$[-3]", "0"}, "-", "+OK [0,2]");
}

TEST_F(JsonRulesTest, MergeStoresNulls) {
  Expect(kRedis, "", {"JSON.MERGE", "k", "$", R"({"p":null})"}, "+OK {}", R"(+OK {"p":null})");
  Expect(kRedis, "{}", {"JSON.MERGE", "k", "$.a", R"({"x":null})"}, R"(+OK {"a":{}})",
         R"(+OK {"a":{"x":null}})");
  Expect(kRedis, "[true,false]", {"JSON.MERGE", "k", "$[0]", "null"}, "+OK [false]",
         "+OK [null,false]");
  Expect(kRedis, R"({"a":1})", {"JSON.MERGE", "k", "$", R"({"a":null})"}, "+OK {}", "+OK {}");
}

TEST_F(JsonRulesTest, WritesThatCannotAdd) {
  const std::string_view document = R"({"a":{}})";
  Expect(kRedis, "", {"JSON.SET", "k", "$.n", "1", "XX"}, "- nil", "nil nil");
  Expect(kRedis, document, {"JSON.SET", "k", "$.*.n", "1"}, "nil", "-");
  Expect(kRedis, document, {"JSON.SET", "k", "$.*.n", "1", "XX"}, "nil", "nil");
  Expect(kRedis, document, {"JSON.MERGE", "k", "$.*.n", "1"}, "nil", "-");
  Expect(kRedis, document, {"JSON.MSET", "k", "$.b", "1", "k", "$.*.n", "1"},
         R"(+OK {"a":{},"b":1})", "-");
}

TEST_F(JsonRulesTest, MSetResolvesItsPathsFirst) {
  Expect(kRelease03, "", {"JSON.MSET", "k", "$", "{}", "k", "$.a", "1"}, R"(+OK {"a":1})", "- nil");
  Expect(kRelease03, "{}", {"JSON.MSET", "k", "$.a", "{}", "k", "$.a.b", "1", "k", "$.c", "2"},
         R"(+OK {"a":{"b":1},"c":2})", R"(+OK {"a":{},"c":2})");
  Expect(kRelease03, "[1,2]", {"JSON.MSET", "k", "$[0]", "2", "k", "$[?(@==2)]", "3"}, "+OK [3,3]",
         "+OK [2,3]");
  Store(R"({"s":")" + Repeat("s", 20'000) + R"("})");
  EXPECT_EQ(Ask({"JSON.MSET", "k", "$.a", "1", "k", "$.b", "2"}), "+OK");
  EXPECT_EQ(Get("$['a','b']"), "[1,2]");
  EXPECT_EQ(Damage(), "");
}

TEST_F(JsonRulesTest, NumbersArePrintedAsRedisDoes) {
  Expect(kRedis, "", {"JSON.SET", "k", "$", "-0"}, "+OK 0", "+OK -0.0");
  Expect(kRedis, "", {"JSON.SET", "k", "$", "[0.1,16777217]", "FPHA", "FP32"},
         "+OK [0.10000000149011612,16777216.0]", "+OK [0.1,16777216.0]");
}

TEST_F(JsonRulesTest, FormatIsAnOption) {
  Expect(kRelease03, "[1]", {"JSON.GET", "k", "FORMAT", "EXPAND", "$"},
         R"({"FORMAT":[],"EXPAND":[],"$":[[1]]})", "-");
  Expect(kRelease03, "[1]", {"JSON.GET", "k", "FORMAT", "STRING"}, "-", "[1]");
  Expect(kRelease03, "[1,2]", {"JSON.ARRPOP", "k", "FORMAT", "STRINGS", "$", "0"}, "-", "(1) [2]");
  Expect(kRelease03, "[1,2]", {"JSON.ARRPOP", "k", "FORMAT", "EXPAND"}, "-", "-");
}

}  // namespace
}  // namespace metastore::test
