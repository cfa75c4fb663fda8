#include "script/bounded_script.h"

#include <gtest/gtest.h>

#include "script/vm.h"

namespace metastore::script {
namespace {

class BoundedScriptTest : public testing::Test {
 protected:
  // The names of the commands, or "unbounded".
  std::string Examine(std::string_view source) {
    const Result<std::string> image = vm_.Compile(source);
    if (!image.ok()) return image.status().message();
    const auto commands = CommandsOfBoundedScript(vm_.Bytecode());
    if (!commands) return "unbounded";
    std::string names;
    for (const std::string& name : *commands) names += name + " ";
    return names;
  }

  Vm vm_;
};

TEST_F(BoundedScriptTest, ListsTheCommandsOfScriptsWithoutLoops) {
  EXPECT_EQ(Examine(""), "");
  EXPECT_EQ(Examine("if redis.call('get', KEYS[1]) == ARGV[1] then "
                    "return redis.call('del', KEYS[1]) else return 0 end"),
            "get del ");
  EXPECT_EQ(Examine("local n = redis.call('incr', KEYS[1] .. ':n') "
                    "if n == 1 or n == true then redis.pcall('expire', KEYS[1], ARGV[1] or 60) end "
                    "return {n, math.max(0, tonumber(ARGV[2]) - n), #KEYS, n ~= nil}"),
            "incr expire ");
  EXPECT_EQ(Examine("return redis.call('set', 'a', redis.call('get', 'b'))"), "set get ");
}

TEST_F(BoundedScriptTest, RejectsLoopsRecursionAndExpensiveFunctions) {
  for (const std::string_view source : {
           "while true do end",
           "repeat until false",
           "repeat local a = ARGV[1] until a",
           "for i = 1, 1e18 do end",
           "for k in type do end",
           "local function f() return f() end f()",
           "return loadstring(ARGV[1])()",
           "return string.find(ARGV[1], ARGV[2])",
           "return ARGV[1]:find(ARGV[2])",
           "return ARGV[1].find(ARGV[1], ARGV[2])",
           "return ARGV[1][ARGV[3]](ARGV[1], ARGV[2])",
           "KEYS[1] = KEYS KEYS[2] = KEYS return KEYS",
           "local a = {1, 1} a = {a, a} return a",
           "local s = ARGV[1] s = s..s..s s = s..s..s s = s..s..s s = s..s..s",
           "type = tostring",
       }) {
    EXPECT_EQ(Examine(source), "unbounded") << source;
  }
}

TEST_F(BoundedScriptTest, RejectsScriptsThatPassOverAValueManyTimes) {
  for (const std::string_view statement : {
           "redis.call('append', 'k', redis.call('get', 'k')) ",
           "b = a < a ",
           "b = a >= a ",
           "b = tonumber(a) + a ",
       }) {
    std::string source = "local a, b = ARGV[1] " + std::string(statement);
    EXPECT_NE(Examine(source), "unbounded") << statement;
    for (int i = 0; i < 30; ++i) source += statement;
    EXPECT_EQ(Examine(source), "unbounded") << statement;
  }
}

TEST_F(BoundedScriptTest, RejectsCommandsThatAreNotNamedByOneConstant) {
  for (const std::string_view source : {
           "return redis.call(ARGV[1])",
           "return redis.call()",
           "return redis.call(1)",
           "return redis.call('get' .. 'x')",
           "return redis.call('get' and ARGV[1])",
           "return redis.call(ARGV[1] or 'get')",
           "local call = redis.call return call('get')",
           "local call, name = redis.call, 'get' call('keys', '*')",
           "local call, name = redis.call, 'get' return call('keys', '*')",
           "do local call, name = redis.call, 'get' call('keys', '*') end type(1)",
           "local t = {redis.call, 'get'} t[1]('keys', '*')",
           "type(redis.call, 'get')",
       }) {
    EXPECT_EQ(Examine(source), "unbounded") << source;
  }
}

}  // namespace
}  // namespace metastore::script
