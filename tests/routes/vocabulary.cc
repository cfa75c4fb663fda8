#include "tests/routes/vocabulary.h"

#include <array>
#include <map>

#include "base/parse.h"
#include "types/core/collection.h"
#include "types/hash.h"
#include "types/script_store.h"
#include "types/string_value.h"
#include "types/tree/tree.h"

namespace metastore::routes {
namespace {

using Values = std::vector<std::string>;

Values Scripts() {
  return {"return redis.call(unpack(ARGV))",
          "return redis.pcall(unpack(ARGV))",
          "redis.pcall(unpack(ARGV)) redis.setresp(3) return redis.pcall(unpack(ARGV))",
          "redis.call(unpack(ARGV)) error('after a call')",
          "for i = 1, 40 do redis.pcall(unpack(ARGV)) end return 1",
          "#!lua flags=no-writes\nreturn redis.pcall(unpack(ARGV))",
          "#!lua\nredis.call('select', 1) return redis.pcall(unpack(ARGV))",
          "return ("};
}

Values ScriptIds() {
  Values ids;
  for (const std::string& script : Scripts())
    ids.push_back(types::ToHex(types::ScriptIdOf(script)));
  return ids;
}

Values Libraries() {
  const std::string call = "function(keys, args) return redis.pcall(unpack(args)) end";
  return {
      "#!lua name=one\nredis.register_function('f', " + call + ")",
      "#!lua name=one\nredis.register_function('f', function() return 1 end)",
      "#!lua name=one\nredis.register_function('f', function() return 2 end)",
      "#!lua name=two\nredis.register_function{function_name='g', flags={'no-writes'}, callback=" +
          call + "}"};
}

Values Documents() {
  std::string array = "[0";
  std::string object = R"({"a":[1,2])";
  for (int i = 0; i < 600; ++i) {
    array += "," + std::to_string(1000 + i);
    if (i < 200) object += ",\"member" + std::to_string(i) + R"(":{"a":1})";
  }
  const std::string usual = R"({"a":[1,2,"x"],"b":{"a":1.5,"c":true},"c":"hello world","d":7})";
  return {usual,
          usual,
          usual,
          "1",
          "2.5",
          "-3",
          R"("x")",
          "true",
          "null",
          "[]",
          "{}",
          "[1,[2]]",
          "{",
          R"({"b":null})",
          array + "]",
          object + "}",
          "\"" + std::string(types::kMaxPackedBytes + 1, 's') + "\""};
}

std::map<std::string, Values> MakeLists() {
  const std::string max = std::to_string(INT64_MAX);
  const std::string min = std::to_string(INT64_MIN);
  const std::string vector = "FLAT\t6\tTYPE\tFLOAT32\tDIM\t2\tDISTANCE_METRIC\tL2";
  const std::string with_vector = "v\tVECTOR\t" + vector + "\t";  // before another field
  const Values ids = {"1-1", "2-0", "3-5", "0", "1000000000000-0", "1000000000000-1", "5-*"};
  const std::vector<std::pair<std::string, Values>> rows = {
      {"integer offset",
       {"0",   "1",   "2",    "-1",   "1",    "3",     "0",       "-2",         "5", "10",
        "127", "129", "-130", "1500", "8191", "65536", "1048577", "4294967295", max, min}},
      {"double increment float", {"1", "0", "2", "-1.5", "3", "1e300", "inf", "-inf", "0.1", "-0"}},
      {"seconds idmp-duration", {"1", "2", "100", "1000", "1", "0", "-1", max}},
      {"milliseconds ttl ttl-ms ms min-idle-time timeout-ms",
       {"1", "5", "50", "2000", "900000", "0"}},
      {"timeout", {"0", "1"}},
      {"db destination-db index1 index2", {"0", "1", "2", "16"}},
      {"cursor bit", {"0", "0", "1"}},
      {"setbit.value", {"0", "1"}},
      {"pattern by-pattern get-pattern", {"*", "#", "string:*", "hash:*->a", "nosort", "*[a-c]?"}},
      {"min max zrange.start zrange.stop",
       {"0", "-1", "-inf", "+inf", "(1", "2", "200", "-", "+", "[a", "(m5"}},
      {"longitude latitude", {"13.4", "52.5", "13.41", "0", "-85", "200"}},
      {"radius width height", {"1", "1000", "20000", "0"}},
      {"encoding", {"u8", "i5", "u63", "i64"}},
      {"type", {"string", "hash", "zset"}},
      {"pfdebug.subcommand", {"TODENSE", "GETREG", "ENCODING", "DECODE"}},
      {"group consumer owner pid iid alias channel shardchannel token", {"a", "a", "b"}},
      {"once.token", {"t1", "t2", "t3", "t4", "t5", "t6", std::string(250, 't')}},
      {"stream.id lastid last-id max-deleted-id stream-id", ids},
      {"threshold", {"0", "1", "2", "100", "3-0", "1000000000000-1"}},
      {"stream.start", {"-", "0", "-", "(1-1"}},
      {"stream.end", {"+", "+", "2-0"}},
      {"xreadgroup.id", {">", ">", "0"}},
      {"script", Scripts()},
      {"sha1", ScriptIds()},
      {"function-code", Libraries()},
      {"function", {"f", "g"}},
      {"library-name", {"one", "two"}},
      {"username", {"alice", "alice", "bob"}},
      {"rule", {"on\t~*\t&*\t+@all", "on\t~hash:*\t+@all", "-@write", "reset", ">secret"}},
      {"capacity", {"2", "100", "1000", "1200", "10000", "1000000", "300000000"}},
      {"error error_rate", {"0.01", "0.001", "0.5", "2"}},
      {"expansion", {"1", "2", "1000"}},
      {"json.value", Documents()},
      {"json.numincrby.value json.nummultby.value json.numpowby.value",
       {"1", "2.5", "-3", "1e308"}},
      {"json.strappend.value", {R"("x")", "\"" + std::string(types::kMaxPackedBytes, 's') + "\""}},
      {"path",
       {"$", "$", "$", ".", "$.a", ".a", "$..a", "$.b.c", "$.c", "$.d", "$.*", "$[0]", "$.a[-1]",
        "$..[?(@>1)]", "$.new"}},
      {"format", {"STRING", "EXPAND"}},
      {"search.name", {"index", "index", "other"}},
      {"search.field", {"a", "b", "$.c", "$.d"}},
      {"sort-field geo-field", {"a", "a", "b", "$.d"}},
      {"text-field", {"b", "b", "a", "$.c"}},
      {"prefix", {"hash:", "json:", ""}},
      {"option", {"SORTABLE", "CASESENSITIVE", "NOSTEM", vector}},
      {"language", {"english"}},
      {"search.score", {"1", "0.5"}},
      {"query", {"*", "@a:{a|b}", "@a:[0 10]", "hello", "-@b:{1}", "hel*"}},
      {"search.step",
       {"LOAD\t*", "GROUPBY\t1\t@a\tREDUCE\tCOUNT\t0", "LIMIT\t0\t1",
        "WITHCOUNT\tSORTBY\t2\t@a\tDESC", "APPLY\tsplit(upper(@a))\tAS\tl\tGROUPBY\t1\t@l"}},
      {"ft.create.field",
       {"a", "b", "$.c", "$.d", with_vector + "a", with_vector + "b", "$.c", "$.d"}},
      {"index-creation",
       {"ft.create\tindex\tSCHEMA\t" + with_vector + "a\tTAG\tb\tTEXT",
        "ft.create\tindex\tSCHEMA\t" + with_vector + "a\tGEO\tb\tTEXT",
        "ft.create\tindex\tPREFIX\t1\thash:\tSCHEMA\ta\tNUMERIC\tSORTABLE\tb\tTAG",
        "ft.create\tindex\tON\tJSON\tSCHEMA\t$.d\tAS\ta\tNUMERIC\t$.c\tAS\tb\tTEXT"}},
      {"ft.hybrid.field", {"@v", "@v", "@a"}},
      {"ft.hybrid.vector", {"12345678"}},
      {"ft.hybrid.option", {"LIMIT\t0\t1", "LOAD\t*"}},
      {"ft.alter.ADD", {"ADD"}},
      {"import.id number", {"0", "1"}},
  };
  std::map<std::string, Values> lists;
  for (const auto& [names, values] : rows) {
    for (const std::string_view name : SplitAtAny(names, " ")) lists[std::string(name)] = values;
  }
  return lists;
}

}  // namespace

const std::vector<std::string>* ValuesFor(const std::string& name) {
  static const std::map<std::string, Values> lists = MakeLists();
  const auto found = lists.find(name);
  return found == lists.end() ? nullptr : &found->second;
}

std::string AnyString(Choices& choices) {
  using std::string_view_literals::operator""sv;
  static constexpr std::array kWords = {"a"sv,    "b"sv,           "1"sv,       "a"sv,
                                        "0"sv,    "-2.5"sv,        ""sv,        "b"sv,
                                        "a\0b"sv, "hello world"sv, "13.4,52"sv, "12345678"sv};
  static constexpr std::array<size_t, 12> kThresholds = {44,
                                                         64,
                                                         types::kMaxOrderedFieldBytes,
                                                         types::kMaxInlineValueBytes,
                                                         types::kMinRenewedBytes,
                                                         types::kMaxLeafBytes / 3,
                                                         types::kMaxPackedBytes,
                                                         types::kEditedRowBytes,
                                                         5120,
                                                         types::kMaxPackedEdited,
                                                         types::kMinSingleRow,
                                                         types::kMaxPackedWhole};
  if (!choices.OneIn(5)) return std::string(choices.Among(kWords));
  const size_t size = choices.Among(kThresholds) + choices.Below(3) - 1;
  std::string value(size, choices.Among("vw0\0"sv));
  if (choices.OneIn(3)) value[choices.OneIn(2) ? 0 : size - 1] = '1';
  return value;
}

}  // namespace metastore::routes
