// Steps and memory decide where a script meets its limits, so every replica must count the same.
// A figure here may change only with a new state-machine version.
#include <string>

#include "tests/script/lua_fixture.h"

namespace metastore::script {
namespace {

class ChargesTest : public LuaTest {
 protected:
  // The result, the steps charged and the bytes that the Lua state holds afterwards.
  std::string Cost(const std::string& script) {
    const std::string result = Run(script);
    const int bytes = lua_gc(lua_, LUA_GCCOUNT, 0) * 1024 + lua_gc(lua_, LUA_GCCOUNTB, 0);
    return result + " | " + std::to_string(arena_.steps()) + " | " + std::to_string(bytes);
  }
};

TEST_F(ChargesTest, TableTraversalsHavePinnedCosts) {
  const std::string table = "local t = {} for i = 1, 300 do t[i] = i t['k' .. i] = i end ";
  EXPECT_EQ(Cost(table + "return table.maxn(t, 'unused')"), "300 | 11620 | 77248");
  EXPECT_EQ(Cost(table + "return table.foreach(t, function(k) t[k] = nil end)"),
            " | 11403 | 82916");
  EXPECT_EQ(
      Cost(table + "return table.foreachi(t, function(i) if i > 99 then return false end end)"),
      "false | 10069 | 117158");
  EXPECT_EQ(Cost("local function f(n) return n == 0 or table.foreach({n - 1}, function(_, v) "
                 "return table.foreachi({v}, function(_, w) return f(w) end) end, 1, 2) end "
                 "return f(40)"),
            "true | 6001 | 62456");
  EXPECT_EQ(Cost("return table.foreach({1}, error)"), "error: 1 | 1895 | 70582");
}

TEST_F(ChargesTest, MatchingAndReplacingHavePinnedCosts) {
  const std::string text = "local s = ('ab 12 '):rep(200) ";
  EXPECT_EQ(Cost(text + "local n = 0 for w, at in s:gmatch('(%w*)()') do n = n + at end return n"),
            "482401 | 23183 | 34950");
  EXPECT_EQ(Cost("local f = string.gmatch(1213, 1, 'unused') return f(), f(), f(), f()"),
            "\"1\", \"1\", nil | 2053 | 44296");
  EXPECT_EQ(Cost(text + "return #s:gsub('(%a+)()', ('-'):rep(700) .. '%2%%%0%x%1%')"),
            "142814 | 77542 | 191284");
  EXPECT_EQ(Cost(text + "return #s:gsub('%d', 3.5), #s:gsub('%w+', {ab = 7, ['12'] = false})"),
            "2000, 1000 | 10486 | 42230");
  EXPECT_EQ(
      Cost(text + "return #s:gsub('(%w)(%w)', function(a, b) return a == 'a' and b .. a end)"),
      "1200 | 11889 | 52712");
  EXPECT_EQ(Cost("return ('a'):gsub('a', {a = true})"),
            "error: invalid replacement value (a boolean) | 2005 | 61241");
  EXPECT_EQ(Cost("return ('a'):gsub('a', 'x%2')"), "error: invalid capture index | 2017 | 34400");
}

}  // namespace
}  // namespace metastore::script
