// The replies and errors of the JSON commands.
#include "engine/core/released_versions.h"
#include "tests/features/json/json_fixture.h"

namespace metastore::test {
namespace {

constexpr std::string_view kMissingKey =
    "-ERR could not perform this operation on a key that doesn't exist";

TEST_F(JsonTest, SetCreatesAtTheRootAndAddsOnlyTheLastName) {
  EXPECT_EQ(Ask({"JSON.SET", "k", "$.a", "1"}), "-ERR new objects must be created at the root");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", "1", "XX"}), "nil");
  EXPECT_EQ(Ask({"JSON.SET", "k", ".", R"({"z": [1], "a": {}})", "NX"}), "+OK");
  EXPECT_EQ(Ask({"TYPE", "k"}), "+ReJSON-RL");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", "1", "NX"}), "nil");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$.b", "2", "XX"}), "nil");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$.a.b", "2", "NX"}), "+OK");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$.x.y", "2"}), "nil");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$.*.c", "2"}), "nil");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$.z[1]", "2"}), "-ERR array index out of range");
  EXPECT_EQ(Ask({"JSON.SET", "k", "z[-1]", "3"}), "+OK");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", "1", "NX", "XX"}), "-ERR syntax error");
  EXPECT_EQ(Get(), R"({"z":[3],"a":{"b":2}})");
}

TEST_F(JsonTest, WritesKeepTheExpiryTime) {
  Store("{}");
  Run({"PEXPIRE", "k", "5000"});
  Store("[]");
  EXPECT_EQ(Ask({"JSON.ARRAPPEND", "k", ".", "1"}), ":1");
  EXPECT_EQ(Ask({"PTTL", "k"}), ":5000");
}

TEST_F(JsonTest, MSetChangesAllKeysOrNone) {
  EXPECT_EQ(Ask({"JSON.MSET", "a", "$", R"({"x":3})", "b", "$", "2"}), "+OK");
  EXPECT_EQ(Ask({"JSON.MSET", "a", "$", "0", "c", "$.x", "0"}),
            "-ERR new objects must be created at the root");
  EXPECT_EQ(Ask({"JSON.MSET", "a", "$", "0", "b", "$", "{"}),
            "-ERR invalid JSON at byte 1: expected a member name");
  PutList("list");
  EXPECT_EQ(Ask({"JSON.MGET", "a", "b", "c", "list", "$.x"}), "([3] [] nil nil)");
  EXPECT_EQ(Ask({"JSON.MGET", "a", "b", ".x"}), "(3 nil)");
}

TEST_F(JsonTest, MergeFollowsRfc7396) {
  EXPECT_EQ(Ask({"JSON.MERGE", "k", "$", R"({"a":{"b":1,"c":2},"d":[1],"n":null})"}), "+OK");
  EXPECT_EQ(Ask({"JSON.MERGE", "k", "$", R"({"a":{"b":null,"e":{"f":null}},"d":{"g":[null]}})"}),
            "+OK");
  EXPECT_EQ(Get(), R"({"a":{"c":2,"e":{}},"d":{"g":[null]}})");
  EXPECT_EQ(Ask({"JSON.MERGE", "k", "$.a", "null"}), "+OK");
  EXPECT_EQ(Ask({"JSON.MERGE", "k", "$.h", "5"}), "+OK");
  EXPECT_EQ(Ask({"JSON.MERGE", "k", "$.x.y", "5"}), "nil");
  EXPECT_EQ(Get(), R"({"d":{"g":[null]},"h":5})");
}

TEST_F(JsonTest, GetKeysSeveralPathsAndLaysOutText) {
  Store(R"({"a":[1,{}],"b":"x:,"})");
  EXPECT_EQ(Ask({"JSON.GET", "k", "b", ".a[0]", "b"}), R"({"b":"x:,",".a[0]":1})");
  EXPECT_EQ(Ask({"JSON.GET", "k", "b", "$.c"}), R"({"b":["x:,"],"$.c":[]})");
  EXPECT_EQ(Ask({"JSON.GET", "k", "b", "c"}), "-ERR Path does not exist");
  EXPECT_EQ(Ask({"JSON.GET", "k", "INDENT", "\t", "NEWLINE", "\n", "SPACE", " ", "NOESCAPE"}),
            "{\n\t\"a\": [\n\t\t1,\n\t\t{}\n\t],\n\t\"b\": \"x:,\"\n}");
}

TEST_F(JsonTest, PathsSelectWhatTheyShould) {
  Store(R"({"a":[0,1,2,3,4],"b c":{"a":true},"q\"":7,"min":2,"re":"^b",)"
        R"("p":[{"n":"Al","v":1},{"n":"bo","v":2.0,"t":[1]},{"n":"c.d","v":"2"},null]})");
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"a[1]", "1"},
      {"[\"b c\"].a", "true"},
      {"..a", "[0,1,2,3,4]"},
      {"$..a", "[[0,1,2,3,4],true]"},
      {"$['q\"', \"q\\\"\", 'm\\u0069n']", "[7,7,2]"},
      {"$.a[-1,0,9]", "[4,0]"},
      {"$.a[1:-1]", "[1,2,3]"},
      {"$.a[::2]", "[0,2,4]"},
      {"$.a[-99:99:9223372036854775807]", "[0]"},
      {"$.a[?(@ > $.min)]", "[3,4]"},
      {"$.a[?@<1||@>=2&&@!=3]", "[0,2,4]"},
      {"$.a[?((@<1||@>=2)&&!(@<=3))]", "[4]"},
      {"$.p[?(@.t)].n", R"(["bo"])"},
      {"$.p[?(@.v==2)].n", R"(["bo"])"},
      {"$.p[?(@.v>'1')].n", R"(["c.d"])"},
      {"$.p[?(@.v<1.5e0)].n", R"(["Al"])"},
      {"$.p[?(@==null)]", "[null]"},
      {"$.p[?(@.t[?(@==1)])].n", R"(["bo"])"},
      {"$.p[?(@.t==$.p[1].t)].n", R"(["bo"])"},
      {"$.p[?(@.n=~'(?i)^a')].n", R"(["Al"])"},
      {"$.p[?(@.n=~'\\.')].n", R"(["c.d"])"},
      {"$.p[?(@.n=~$.re)].n", R"(["bo"])"},
      {"$.a[",
       "-ERR invalid JSON path at byte 4: expected a quoted name, an index, a slice, '*' "
       "or a filter"},
      {"$.a[::0]", "-ERR invalid JSON path at byte 7: the step of a slice must be positive"},
      {"$.a[?(@=~'(')]",
       "-ERR invalid JSON path at byte 12: the regular expression has an unmatched '('"},
      {"", "-ERR invalid JSON path at byte 0: expected a name"}};
  for (const auto& [path, expected] : cases) EXPECT_EQ(Get(path), expected) << path;
}

TEST_F(JsonTest, DelCountsOutermostMatchesAndDeletesAnEmptiedRoot) {
  Store(R"({"a":{"a":1},"b":[1,2,3]})");
  EXPECT_EQ(Ask({"JSON.DEL", "k", "$..a"}), ":1");
  EXPECT_EQ(Ask({"JSON.FORGET", "k", "$.b[0,0,2]"}), ":2");
  EXPECT_EQ(Ask({"JSON.DEL", "k", ".c"}), ":0");
  EXPECT_EQ(Get(), R"({"b":[2]})");
  EXPECT_EQ(Ask({"JSON.DEL", "k", "b"}), ":1");
  EXPECT_EQ(Ask({"EXISTS", "k"}), ":0");
}

TEST_F(JsonTest, ArithmeticKeepsIntegersAndFailsAsAWhole) {
  Store(R"([2,"x",1.5,9223372036854775806])");
  EXPECT_EQ(Ask({"JSON.NUMINCRBY", "k", "$[*]", "1"}), "[3,null,2.5,9223372036854775807]");
  EXPECT_EQ(Ask({"JSON.NUMMULTBY", "k", "$[*]", "3"}), "-ERR numeric overflow");
  EXPECT_EQ(Ask({"JSON.NUMMULTBY", "k", "$[2,3]", "1e308"}), "-ERR result is not a number");
  EXPECT_EQ(Ask({"JSON.NUMPOWBY", "k", "[0]", "41"}), "-ERR numeric overflow");
  EXPECT_EQ(Ask({"JSON.NUMPOWBY", "k", "[0:3]", "2"}), "6.25");
  EXPECT_EQ(Ask({"JSON.NUMMULTBY", "k", "[0]", "2.0"}), "18.0");
  EXPECT_EQ(Ask({"JSON.NUMINCRBY", "k", "[1]", "1"}), "-ERR Path does not exist or not a number");
  protocol_ = 3;
  EXPECT_EQ(Ask({"JSON.NUMINCRBY", "k", "[1:]", "-7"}), "(nil ,-0.75 :9223372036854775800)");
}

TEST_F(JsonTest, ScalarsAreToggledAppendedAndCleared) {
  Store(R"({"b":true,"s":"é\n","n":1.5,"z":0,"o":{"x":1},"e":[]})");
  EXPECT_EQ(Ask({"JSON.TOGGLE", "k", "$['b','s']"}), "(:0 nil)");
  EXPECT_EQ(Ask({"JSON.TOGGLE", "k", "b"}), "true");
  EXPECT_EQ(Ask({"JSON.STRAPPEND", "k", "s", R"("\u0001")"}), ":4");
  EXPECT_EQ(Ask({"JSON.STRAPPEND", "k", R"("x")"}), "-ERR Path does not exist or not a string");
  EXPECT_EQ(Ask({"JSON.STRAPPEND", "k", "s", "1"}), "-ERR the value must be a JSON string");
  EXPECT_EQ(Ask({"JSON.STRLEN", "k", "$['s','b']"}), "(:4 nil)");
  EXPECT_EQ(Ask({"JSON.CLEAR", "k", "$.*"}), ":2");
  EXPECT_EQ(Get(), R"({"b":true,"s":"é\n\u0001","n":0,"z":0,"o":{},"e":[]})");
}

TEST_F(JsonTest, ArrayCommandsClampOrRefuseIndexes) {
  Store("[]");
  EXPECT_EQ(Ask({"JSON.ARRPOP", "k"}), "nil");
  EXPECT_EQ(Ask({"JSON.ARRAPPEND", "k", "$", "1", R"({"a":1,"b":2})", "1"}), "(:3)");
  EXPECT_EQ(Ask({"JSON.ARRINSERT", "k", ".", "-3", "0", "1.0"}), ":5");
  EXPECT_EQ(Ask({"JSON.ARRINSERT", "k", ".", "6", "0"}), "-ERR index out of bounds");
  EXPECT_EQ(Ask({"JSON.ARRINDEX", "k", ".", "1"}), ":2");
  EXPECT_EQ(Ask({"JSON.ARRINDEX", "k", ".", "1", "3", "0"}), ":4");
  EXPECT_EQ(Ask({"JSON.ARRINDEX", "k", ".", "1", "-2", "-1"}), ":-1");
  EXPECT_EQ(Ask({"JSON.ARRINDEX", "k", "$", R"({"b":2,"a":1})"}), "(:3)");
  EXPECT_EQ(Ask({"JSON.ARRPOP", "k", "$", "-99"}), "(0)");
  EXPECT_EQ(Ask({"JSON.ARRTRIM", "k", ".", "1", "99"}), ":3");
  EXPECT_EQ(Ask({"JSON.ARRLEN", "k"}), ":3");
  EXPECT_EQ(Ask({"JSON.ARRTRIM", "k", ".", "2", "1"}), ":0");
  EXPECT_EQ(Ask({"JSON.ARRPOP", "k", "x"}), "-ERR Path does not exist or not an array");
}

TEST_F(JsonTest, ValuesAreDescribed) {
  Store(R"({"z":null,"t":true,"i":1,"d":1.5,"s":"\t","a":[1],"o":{}})");
  EXPECT_EQ(Ask({"JSON.TYPE", "k", "$.*"}), "(null boolean integer number string array object)");
  EXPECT_EQ(Ask({"JSON.OBJKEYS", "k"}), "(z t i d s a o)");
  EXPECT_EQ(Ask({"JSON.OBJKEYS", "k", "$['a','o']"}), "(nil ())");
  EXPECT_EQ(Ask({"JSON.OBJLEN", "k"}), ":7");
  EXPECT_EQ(Ask({"JSON.RESP", "k"}), "(+{ z nil t +true i :1 d 1.5 s \t a (+[ :1) o (+{))");
  EXPECT_EQ(Ask({"JSON.DEBUG", "MEMORY", "k", "$.a"}), "(:3)");
  EXPECT_EQ(Ask({"JSON.STRLEN", "k", "i"}),
            "-WRONGTYPE the JSON value at this path has type integer, not string");
  for (const char* name : {"JSON.TYPE", "JSON.OBJKEYS", "JSON.OBJLEN"}) {
    EXPECT_EQ(Ask({name, "k", "x"}), "nil") << name;
  }
  EXPECT_EQ(Ask({"JSON.ARRLEN", "k", "x"}), "-ERR Path does not exist");
  protocol_ = 3;
  EXPECT_EQ(Ask({"JSON.TYPE", "k"}), "(object)");
  EXPECT_EQ(Ask({"JSON.TYPE", "k", "$.i"}), "((integer))");
}

TEST_F(JsonTest, MissingKeysAndOtherTypesHaveTheirOwnReplies) {
  PutList("list");
  for (const char* name : {"JSON.GET", "JSON.TYPE", "JSON.RESP"}) {
    EXPECT_EQ(Ask({name, "k", "$"}), "nil") << name;
  }
  for (const char* name : {"JSON.STRLEN", "JSON.ARRLEN", "JSON.OBJLEN", "JSON.OBJKEYS"}) {
    EXPECT_EQ(Ask({name, "k"}), "nil") << name;
    EXPECT_EQ(Ask({name, "k", "$"}), kMissingKey) << name;
  }
  for (const char* name : {"JSON.CLEAR", "JSON.TOGGLE", "JSON.ARRPOP"}) {
    EXPECT_EQ(Ask({name, "k", "$"}), kMissingKey) << name;
  }
  EXPECT_EQ(Ask({"JSON.DEL", "k"}), ":0");
  for (const char* name : {"JSON.GET", "JSON.TYPE", "JSON.DEL", "JSON.TOGGLE"}) {
    EXPECT_EQ(Ask({name, "list", "$"}), "-Existing key has wrong Redis type") << name;
  }
  EXPECT_EQ(Ask({"JSON.SET", "list", "$", "1"}), "-Existing key has wrong Redis type");
}

TEST_F(JsonTest, FphaRoundsOnlyArraysOfFloats) {
  const std::string_view text = R"([[0.1,2049,1e-9],[2049],[0.1,true],0.1,"[0.1]"])";
  const std::string rest = R"(,[2049],[0.1,true],0.1,"[0.1]"])";
  const std::pair<std::string_view, std::string> cases[] = {
      {"FP16", "[[0.0999755859375,2048.0,0.0]"},
      {"bf16", "[[0.10009765625,2048.0,9.968061931431293e-10]"},
      {"FP32", "[[0.10000000149011612,2049.0,9.999999717180685e-10]"},
      {"FP64", "[[0.1,2049.0,1e-9]"}};
  for (const auto& [format, rounded] : cases) {
    EXPECT_EQ(Ask({"JSON.SET", "k", "$", text, "FPHA", format}), "+OK");
    EXPECT_EQ(Get(), rounded + rest);
  }
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", "[65520.0]", "FPHA", "FP16"}),
            "-ERR value out of range for FP16");
}

TEST_F(JsonTest, NoWriteReachesDepth128) {
  const auto nested = [](size_t depth) { return Repeat("[", depth) + Repeat("]", depth); };
  const std::string too_deep = "-ERR recursion limit exceeded";
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", nested(128)}), too_deep);
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", Repeat("[", 1'000'000)}), too_deep);
  Store(nested(127));
  Store(R"({"a":[]})");
  for (const char* name : {"JSON.SET", "JSON.MERGE"}) {
    EXPECT_EQ(Ask({name, "k", "$.a", nested(127)}), too_deep);
    EXPECT_EQ(Ask({name, "k", "$.b", nested(127)}), too_deep);
  }
  EXPECT_EQ(Ask({"JSON.ARRAPPEND", "k", "a", nested(126)}), too_deep);
  EXPECT_EQ(Ask({"JSON.ARRAPPEND", "k", "a", nested(125)}), ":1");
}

TEST_F(JsonTest, PathsWithTooMuchWorkAreRefused) {
  Store(Repeat("[", 100) + '"' + Repeat("x", 7000) + '"' + Repeat("]", 100));
  const std::string before = txn_.Dump();
  const std::string path = '$' + Repeat("..*", 12) + ".x";
  const std::string refusal =
      "-ERR the JSON command exceeds the limit of 150000000 steps and had no effect. Use a more "
      "specific path or a smaller value";
  EXPECT_EQ(Get(path), refusal);
  EXPECT_EQ(Ask({"JSON.DEL", "k", path}), refusal);
  EXPECT_EQ(txn_.Dump(), before);
  EXPECT_EQ(Get(Repeat("a", json::kMaxPathBytes + 1)),
            "-ERR the JSON path exceeds the limit of 64 KB");
  EXPECT_EQ(Get("$[?" + Repeat("(", 1000)),
            "-ERR invalid JSON path at byte 19: filters may be nested at most 16 deep");
  EXPECT_EQ(Ask({"JSON.GET", "k", "INDENT", Repeat(" ", 4 << 20)}).substr(0, 19),
            "-ERR the JSON reply");
}

TEST_F(JsonTest, ScriptsPayForPathWork) {
  Store('[' + Repeat("1", 3000, ",") + ']');
  const uint64_t before = txn_.script_steps();
  EXPECT_EQ(Get("$[?(@>1)]"), "[]");
  EXPECT_GT(txn_.script_steps() - before, 30'000u);
}

TEST_F(JsonTest, AnErrorNamesTheEncodingExceptInOlderEntries) {
  const Words marked = {"JSON.SET", "k", "$", "\ufeff{}"};
  EXPECT_EQ(Ask(marked), "-ERR invalid JSON at byte 0: remove the UTF-8 byte order mark");
  EXPECT_EQ(Ask({"JSON.SET", "k", "$", std::string("\xff\xfe{\0}\0", 6)}),
            "-ERR invalid JSON at byte 0: expected UTF-8, not UTF-16 or binary data");
  txn_.set_machine_version(engine::kJsonEncodingErrors - 1);
  EXPECT_EQ(Ask(marked), "-ERR invalid JSON at byte 0: expected a value");
}

TEST_F(JsonTest, ScriptsPayForTextThatIsRefused) {
  const std::string text = '[' + Repeat("1.10,", 1000);
  for (const Words& words : {Words{"JSON.SET", "k", "$", text}, Words{"JSON.REPLACE", "k", text}}) {
    const uint64_t before = txn_.script_steps();
    EXPECT_EQ(Ask(words), "-ERR invalid JSON at byte 5001: expected a value");
    EXPECT_GT(txn_.script_steps() - before, 1000 * json::Work::kConversionSteps);
  }
}

}  // namespace
}  // namespace metastore::test
