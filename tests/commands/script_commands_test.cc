// EVAL, SCRIPT, FCALL and FUNCTION as parts of the state. What Lua itself does is tested in
// tests/script, and reply for reply against redis-server by tests/compat/differential.py --groups
// script.
#include <set>
#include <string>

#include "rdb/rdb.h"
#include "tests/support/command_harness.h"
#include "types/script_store.h"

namespace metastore::test {
namespace {

class ScriptCommandsTest : public CommandTest {
 protected:
  static std::string Sha(std::string_view source) {
    return types::ToHex(types::ScriptIdOf(source));
  }
  resp::Value NoScript() { return Error("NOSCRIPT No matching script. Please use EVAL."); }
};

TEST_F(ScriptCommandsTest, AScriptReadsAndWritesTheKeyspace) {
  EXPECT_EQ(Run({"EVAL", "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('GET', KEYS[1])",
                 "1", "k", "v"}),
            Bulk("v"));
  EXPECT_EQ(Run({"GET", "k"}), Bulk("v"));
}

TEST_F(ScriptCommandsTest, WhatWasDoneBeforeAnErrorStays) {
  EXPECT_TRUE(Run({"EVAL", "redis.call('SET', 'k', 'v') error('late')", "0"}).IsError());
  EXPECT_EQ(Run({"GET", "k"}), Bulk("v"));
}

resp::Value Stopped(const std::string& how, const std::string& script) {
  return Error("ERR the script was stopped" + how + "; script " +
               types::ToHex(types::ScriptIdOf(script)) + " had no effect");
}

TEST_F(ScriptCommandsTest, AScriptThatMeetsALimitHasNoEffects) {
  scripting_.set_limits({.steps = 1'000'000, .memory_bytes = 32 << 20});
  Run({"SET", "k", "old"});
  Run({"RPUSH", "l", "a", "b"});
  const std::string before = txn_.Dump();
  const std::string writes =
      "redis.call('SET', 'k', 'new') redis.call('SET', 'k2', 'new') redis.call('DEL', 'l') "
      "redis.call('MOVE', 'k2', 1) redis.call('FLUSHALL') ";
  const resp::Value steps = Run({"EVAL", writes + "while true do end", "0"});
  EXPECT_EQ(steps, Stopped(" after 1000000 steps (script-steps)", writes + "while true do end"));
  const resp::Value memory = Run({"EVAL", writes + "return string.rep('x', 1e8):len()", "0"});
  EXPECT_TRUE(memory.IsError());
  EXPECT_EQ(Run({"GET", "k"}), Bulk("old"));
  EXPECT_EQ(Run({"LRANGE", "l", "0", "-1"}), Bulks({"a", "b"}));
  EXPECT_EQ(Run({"EXISTS", "k2"}), Int(0));
  Run({"SCRIPT", "FLUSH"});
  EXPECT_EQ(txn_.Dump(), before);
}

TEST_F(ScriptCommandsTest, AScriptThatWritesMoreThanAnEntryMayHasNoEffects) {
  scripting_.set_limits({.steps = 1'000'000'000, .memory_bytes = 32 << 20});
  const std::string script =
      "for i = 1, 520000 do redis.call('SETRANGE', 'k', 1999, 'x') end return 'done'";
  EXPECT_EQ(Run({"EVAL", script, "0"}),
            Stopped(": it has written 1 GB, the limit for one script", script));
  EXPECT_EQ(Run({"EXISTS", "k"}), Int(0));
}

TEST_F(ScriptCommandsTest, WhatCommandsReadIsCountedToTheScript) {
  scripting_.set_limits({.steps = 3'000'000, .memory_bytes = 32 << 20});
  Run({"SETRANGE", "s", "10000000", "x"});
  for (int i = 0; i < 1000; ++i) Run({"SET", "k" + std::to_string(i), "v"});
  Run({"SETRANGE", "a", "3000", "x"});
  for (const char* call : {"'GETRANGE', 's', 0, 1000000", "'BITCOUNT', 's'", "'KEYS', 'none*'",
                           "'LCS', 'a', 'a', 'LEN'"}) {
    const std::string script = std::string("for i = 1, 1000 do redis.call(") + call + ") end";
    EXPECT_EQ(Run({"EVAL", script, "0"}), Stopped(" after 3000000 steps (script-steps)", script));
    EXPECT_EQ(Run({"EVAL_RO", script, "0"}),
              Stopped(" after 3000000 steps (script-steps)", script));
  }
}

// Redis runs each of these calls in under a microsecond, which is 300 steps of the default limit.
TEST_F(ScriptCommandsTest, CallsThatAreCheapInRedisCostFewSteps) {
  scripting_.set_limits({.steps = 300'000, .memory_bytes = 32 << 20});
  Run({"SETRANGE", "s", "10000", "x"});
  for (const char* call :
       {"'EXISTS', 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j'",
        "'DEL', 'a', 'b', 'c', 'd', 'e'", "'APPEND', 's', 'x'", "'BITCOUNT', 's'"}) {
    const std::string script = std::string("for i = 1, 1000 do redis.call(") + call + ") end";
    EXPECT_FALSE(Run({"EVAL", script, "0"}).IsError()) << call;
  }
}

TEST_F(ScriptCommandsTest, LibrariesOfAPayloadHaveTheStepsOfOne) {
  std::vector<std::string> codes;
  for (const char* name : {"a", "b", "c"}) {
    codes.push_back(std::string("#!lua name=") + name +
                    "\nfor i = 1, 4e7 do end redis.register_function('" + name +
                    "', function() end)");
  }
  EXPECT_EQ(Run({"FUNCTION", "RESTORE", types::DumpLibraries(codes)}),
            Error("ERR the libraries take too long to load; restore fewer at once"));
  EXPECT_EQ(Run({"FUNCTION", "LIST"}), Array({}));
}

TEST_F(ScriptCommandsTest, EvalMakesAScriptKnownAndFlushForgetsIt) {
  EXPECT_EQ(Run({"EVALSHA", Sha("return 7"), "0"}), NoScript());
  EXPECT_EQ(Run({"EVAL", "return 7", "0"}), Int(7));
  EXPECT_EQ(Run({"EVALSHA", Sha("return 7"), "0"}), Int(7));
  EXPECT_EQ(Run({"SCRIPT", "EXISTS", Sha("return 7"), Sha("return 8")}), Array({Int(1), Int(0)}));
  Run({"SCRIPT", "FLUSH"});
  // Though this thread has it compiled.
  EXPECT_EQ(Run({"EVALSHA", Sha("return 7"), "0"}), NoScript());
}

TEST_F(ScriptCommandsTest, OfEvaluatedScriptsTheOldestGoAndLoadedOnesStay) {
  Run({"SCRIPT", "LOAD", "return 'loaded'"});
  Run({"EVAL", "return 'first'", "0"});
  Run({"EVAL", "return 'second'", "0"});
  // What was only evaluated stays once it is loaded.
  Run({"SCRIPT", "LOAD", "return 'second'"});
  for (size_t i = 0; i < types::kMaxEvaluatedScripts; ++i) {
    Run({"EVAL", "return " + std::to_string(i), "0"});
  }
  EXPECT_EQ(Run({"SCRIPT", "EXISTS", Sha("return 'first'"), Sha("return 'second'"),
                 Sha("return 'loaded'"), Sha("return 0")}),
            Array({Int(0), Int(1), Int(1), Int(1)}));
  Run({"EVAL", "return 'one more'", "0"});
  EXPECT_EQ(Run({"SCRIPT", "EXISTS", Sha("return 0"), Sha("return 1")}), Array({Int(0), Int(1)}));
}

TEST_F(ScriptCommandsTest, ANewScriptDoesNotStepOverAllThatWentBefore) {
  txn_.KeepErased();
  auto run = [this, next = 0](int count) mutable {
    for (; count > 0; --count) Run({"EVAL", "return " + std::to_string(next++), "0"});
  };
  run(2 * types::kMaxEvaluatedScripts);
  txn_.TakeErasedSteps();
  run(10);
  EXPECT_LE(txn_.TakeErasedSteps(), 10u);
  Run({"SCRIPT", "FLUSH"});
  run(1);
  txn_.TakeErasedSteps();
  run(10);
  EXPECT_EQ(txn_.TakeErasedSteps(), 0u);
}

TEST_F(ScriptCommandsTest, AReadOnlyScriptWritesNothing) {
  EXPECT_TRUE(Run({"EVAL_RO", "return redis.call('SET', 'k', 'v')", "0"}).IsError());
  EXPECT_EQ(Run({"EVAL_RO", "return redis.call('EXISTS', 'k')", "0"}), Int(0));
}

TEST_F(ScriptCommandsTest, DrawsWithinAScriptDiffer) {
  for (int i = 0; i < 100; ++i) Run({"SADD", "s", std::to_string(i)});
  const resp::Value drawn = Run({"EVAL",
                                 "local seen, n = {}, 0 for i = 1, 20 do "
                                 "local m = redis.call('SRANDMEMBER', 's') "
                                 "if not seen[m] then seen[m] = true n = n + 1 end end return n",
                                 "0"});
  EXPECT_GT(drawn.integer, 5);
}

TEST_F(ScriptCommandsTest, DrawsOfOneRunAfterTheOtherDiffer) {
  for (int i = 0; i < 100; ++i) Run({"SADD", "s", std::to_string(i)});
  for (const char* eval : {"EVAL", "EVAL_RO"}) {
    std::set<std::string> drawn;
    for (int i = 0; i < 20; ++i) {
      drawn.insert(Run({eval, "return redis.call('SRANDMEMBER', 's')", "0"}).text);
    }
    EXPECT_GT(drawn.size(), 5u) << eval;
  }
}

// As many as unpack gives.
TEST_F(ScriptCommandsTest, ACommandMayFillTheStackWithItsArguments) {
  const std::string script = "local a = {} for i = 1, 7999 do a[i] = i end ";
  EXPECT_EQ(Run({"EVAL", script + "return redis.call('RPUSH', 'l', unpack(a))", "0"}), Int(7999));
  EXPECT_EQ(Run({"EVAL", script + "return redis.pcall('NOSUCH', 'l', unpack(a))", "0"}),
            Error("ERR Unknown Redis command called from script"));
}

TEST_F(ScriptCommandsTest, BlockingCommandsDoNotWaitInScripts) {
  EXPECT_TRUE(
      Run({"EVAL", "return redis.call('XREAD', 'BLOCK', 0, 'STREAMS', 's', '0')", "0"}).IsNull());
  EXPECT_TRUE(Run({"EVAL", "return redis.call('BLPOP', 'l', 0)", "0"}).IsNull());
  EXPECT_EQ(Run({"EVAL", "redis.call('RPUSH', 'l', 'a') return redis.call('BLPOP', 'l', 0)", "0"}),
            Bulks({"l", "a"}));
}

TEST_F(ScriptCommandsTest, NumbersBecomeArgumentsAsInRedis72) {
  for (const auto& [number, text] :
       std::vector<std::pair<std::string, std::string>>{{"3.3", "3.3"},
                                                        {"1e17", "100000000000000000"},
                                                        {"2^70", "1180591620717411300000"},
                                                        {"1e-7", "1e-7"},
                                                        {"-0", "0"},
                                                        {"-1/0", "-inf"}}) {
    Run({"EVAL", "redis.call('SET', 'k', " + number + ")", "0"});
    EXPECT_EQ(Run({"GET", "k"}), Bulk(text));
  }
}

constexpr char kLibrary[] =
    "#!lua name=lib\n"
    "redis.register_function('put', function(keys, args) return redis.call('SET', keys[1], "
    "args[1]) "
    "end)\n"
    "redis.register_function{function_name = 'look', flags = {'no-writes'}, "
    "callback = function(keys) return redis.call('GET', keys[1]) end}";

TEST_F(ScriptCommandsTest, FunctionsOfALibraryAreCalledInAnyCase) {
  EXPECT_EQ(Run({"FUNCTION", "LOAD", kLibrary}), Bulk("lib"));
  EXPECT_EQ(Run({"FCALL", "PUT", "1", "k", "v"}), Ok());
  EXPECT_EQ(Run({"FCALL_RO", "look", "1", "k"}), Bulk("v"));
  EXPECT_TRUE(Run({"FCALL_RO", "put", "1", "k", "w"}).IsError());
  EXPECT_EQ(Run({"FUNCTION", "DELETE", "lib"}), Ok());
  EXPECT_EQ(Run({"FCALL", "put", "1", "k", "v"}), Error("ERR Function not found"));
}

TEST_F(ScriptCommandsTest, TheFirstLineIsQuotedAsInRedis) {
  const auto load = [this](const std::string& line) {
    return Run(
        {"FUNCTION", "LOAD", "REPLACE", line + "\nredis.register_function('f', function() end)"});
  };
  EXPECT_EQ(load("#!lua name=\"lib\""), Bulk("lib"));
  EXPECT_EQ(load("#!'LUA' 'name=lib'\t"), Bulk("lib"));
  EXPECT_EQ(load("#!lua name=\"lib"), Error("ERR Invalid library metadata"));
  EXPECT_EQ(load("#!lua name=lib x"), Error("ERR Invalid metadata value given: x"));
  EXPECT_EQ(Run({"EVAL", "#!lua  flags=\"no-writes,allow-stale\" \nreturn 1", "0"}), Int(1));
  EXPECT_EQ(Run({"EVAL", "#!lua flags='no-writes\nreturn 1", "0"}),
            Error("ERR Invalid engine in script shebang"));
}

TEST_F(ScriptCommandsTest, AReplacedLibraryIsTheOneThatIsCalled) {
  const std::string one = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
  const std::string two = "#!lua name=lib\nredis.register_function('f', function() return 2 end)";
  Run({"FUNCTION", "LOAD", one});
  EXPECT_EQ(Run({"FCALL", "f", "0"}), Int(1));
  EXPECT_EQ(Run({"FUNCTION", "LOAD", two}), Error("ERR Library 'lib' already exists"));
  EXPECT_EQ(Run({"FUNCTION", "LOAD", "REPLACE", two}), Bulk("lib"));
  EXPECT_EQ(Run({"FCALL", "f", "0"}), Int(2));
}

TEST_F(ScriptCommandsTest, LibrariesAreDumpedAndRestoredAllOrNone) {
  Run({"FUNCTION", "LOAD", kLibrary});
  const std::string payload = Run({"FUNCTION", "DUMP"}).text;
  Run({"FUNCTION", "FLUSH"});
  Run({"FUNCTION", "LOAD", "#!lua name=other\nredis.register_function('look', function() end)"});
  const std::string before = txn_.Dump();
  EXPECT_EQ(Run({"FUNCTION", "RESTORE", payload}), Error("ERR Function look already exists"));
  EXPECT_EQ(txn_.Dump(), before);
  EXPECT_EQ(Run({"FUNCTION", "RESTORE", payload, "FLUSH"}), Ok());
  EXPECT_EQ(Run({"FCALL", "put", "1", "k", "v"}), Ok());
}

TEST_F(ScriptCommandsTest, ArgumentsThatNoSubcommandTakesAreToldFirst) {
  EXPECT_EQ(Run({"FUNCTION", "flush", "a", "b"}),
            Error("ERR unknown subcommand or wrong number of arguments for 'flush'. Try FUNCTION "
                  "HELP."));
  EXPECT_EQ(Run({"FUNCTION", "RESTORE", "a", "b", "c"}),
            Error("ERR unknown subcommand or wrong number of arguments for 'RESTORE'. Try FUNCTION "
                  "HELP."));
}

TEST_F(ScriptCommandsTest, ScriptFlushAlsoRemovesWhatEvalShaRoCouldRun) {
  const resp::Value missing = Error("NOSCRIPT No matching script. Please use EVAL.");
  const std::string sha = Run({"SCRIPT", "LOAD", "return 7"}).text;
  EXPECT_EQ(Run({"EVALSHA_RO", sha, "0"}), Int(7));
  Run({"SCRIPT", "FLUSH"});
  EXPECT_EQ(Run({"EVALSHA_RO", sha, "0"}), missing);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(Run({"EVAL_RO", "return 7", "0"}), Int(7));
    EXPECT_EQ(Run({"EVALSHA_RO", sha, "0"}), Int(7));
    Run({"SCRIPT", "FLUSH"});
    EXPECT_EQ(Run({"EVALSHA_RO", sha, "0"}), missing);
  }
}

}  // namespace
}  // namespace metastore::test
