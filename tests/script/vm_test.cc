#include "script/vm.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace metastore::script {
namespace {

// A host with SET and GET.
class MapHost final : public Host {
 public:
  Answer Call(std::span<const std::string_view> args, int protocol,
              std::string* reply) noexcept override {
    resp::Writer writer(reply, protocol);
    ++calls;
    if (args[0] == "set") {
      values[std::string(args[1])] = args[2];
      writer.Ok();
    } else if (args[0] == "get") {
      const auto found = values.find(std::string(args[1]));
      found == values.end() ? writer.Null() : writer.Bulk(found->second);
    } else if (args[0] == "throw") {
      (void)std::string().at(1);  // throws
    } else if (args[0] == "stop") {
      writer.Error("ERR enough");
      return Answer::kStop;
    } else {
      writer.Error("ERR no such command");
    }
    return Answer::kReplied;
  }
  Result<bool> MayCall(std::span<const std::string_view> args) override {
    if (args[0] == "nosuch") return Status::NotFound();
    return true;
  }
  void Log(int level, std::string_view line) override {
    log += std::to_string(level) + " " + std::string(line) + "\n";
  }

  std::map<std::string, std::string> values;
  std::string log;
  int calls = 0;
};

class VmTest : public testing::Test {
 protected:
  // The reply, and in front of it how it ended where that was not well.
  std::string Run(std::string_view source, std::vector<std::string_view> args = {}) {
    const Result<std::string> image = vm_.Compile(source);
    if (!image.ok()) return image.status().message();
    return RunImage(*image, {.name = "sha", .keys = {}, .args = args});
  }
  std::string RunImage(std::string_view image, const Call& call) {
    std::string reply;
    resp::Writer writer(&reply, protocol_);
    const End end = vm_.Run(image, call, limits_, &host_, writer);
    return (end == End::kStopped ? "stopped " : "") + reply;
  }

  Vm vm_;
  MapHost host_;
  Limits limits_;
  int protocol_ = 2;  // the client's
};

TEST(UncollectedVmTest, AShortScriptKeepsTheCompilersGarbageAndStillCollectsItsOwn) {
  Vm vm(Dialect::kRedis8Uncollected);
  MapHost host;
  const auto run = [&](const std::string& source) {
    std::string reply;
    resp::Writer writer(&reply, 2);
    vm.Run(*vm.Compile(source), {.name = "sha"}, {.memory_bytes = 8 << 20}, &host, writer);
    return reply;
  };
  const auto kilobytes = [&](const std::string& code) {
    return std::stoi(run(code + " return collectgarbage('count')").substr(1));
  };
  std::string functions = "local f ";
  for (int i = 0; i < 60; ++i) functions += "f=function()end ";
  const int uncollected = kilobytes(functions);
  EXPECT_GT(uncollected, kilobytes(functions + std::string(1024, ' ')));
  EXPECT_LT(uncollected, 200) << "a collection must not become due while the compiler works";
  EXPECT_EQ(run("for i = 1, 1e6 do local t = {i} end return 1"), ":1\r\n");
}

TEST(LongStringTest, SimilarOnesCostAsMuchAsOthersAndStayEqualThroughCollections) {
  Vm vm(Dialect::kValkey9);
  MapHost host;
  const auto run = [&](const std::string& source) {
    std::string reply;
    resp::Writer writer(&reply, 2);
    vm.Run(*vm.Compile(source), {.name = "sha"}, {}, &host, writer);
    return reply;
  };
  for (const int padding : {60, 1000}) {
    const auto steps_for = [&](int strings) {
      const std::string count = std::to_string(strings);
      EXPECT_EQ(run("local pad, t, n = string.rep('d', " + std::to_string(padding) + "), {}, 0 " +
                    "local function text(i) return 'a' .. (10000 + i) .. pad end " + "for i = 1, " +
                    count + " do t[text(i)] = i text(-i) end " + "for i = 1, " + count +
                    " do text(-i) if t[text(i)] == i then n = n + 1 end end " + "return n"),
                ":" + count + "\r\n");
      return vm.steps();
    };
    EXPECT_LT(steps_for(8000), 9 * steps_for(1000));
  }
}

TEST_F(VmTest, AScriptRepliesWhatItReturns) {
  EXPECT_EQ(Run("return {1, 2.9, 'a', true, false, {ok='x'}, nil, 4}"),
            "*6\r\n:1\r\n:2\r\n$1\r\na\r\n:1\r\n$-1\r\n+x\r\n");
  EXPECT_EQ(Run("return ARGV[2]", {"a", "b"}), "$1\r\nb\r\n");
  EXPECT_EQ(Run("redis.call('set', 'k', 12) return redis.call('get', 'k')"), "$2\r\n12\r\n");
}

TEST_F(VmTest, AReplyStaysOneLineWhateverIsInIt) {
  EXPECT_EQ(Run("return {big_number='1\\r\\n+2'}"), "$5\r\n1  +2\r\n");
  protocol_ = 3;
  EXPECT_EQ(Run("return {big_number='1\\r\\n+2'}"), "(1  +2\r\n");
  EXPECT_EQ(Run("return {ok='1\\r\\n+2'}"), "+1  +2\r\n");
  EXPECT_EQ(Run("return {err='My 1\\r\\n+2'}"), "-My 1  +2\r\n");
  EXPECT_EQ(Run("return {double='1\\r\\n+2'}"), "*0\r\n") << "only numbers are doubles";
}

// Clients take what stands in front of the colon for granted.
TEST_F(VmTest, TheFormatOfAVerbatimStringHasThreeBytes) {
  protocol_ = 3;
  EXPECT_EQ(Run("return {verbatim_string={format='txt', string='a\\r\\n'}}"),
            "=7\r\ntxt:a\r\n\r\n");
  EXPECT_EQ(Run("return {verbatim_string={format='t', string='a'}}"), "=5\r\nt  :a\r\n");
  EXPECT_EQ(Run("return {verbatim_string={format='text', string='a'}}"), "=5\r\ntex:a\r\n");
}

TEST_F(VmTest, ErrorsNameTheScriptAndTheLine) {
  EXPECT_EQ(Run("\nerror('boom')"), "-ERR user_script:2: boom script: sha, on @user_script:2.\r\n");
  EXPECT_EQ(Run("return redis.call('x')"),
            "-ERR no such command script: sha, on @user_script:1.\r\n");
  EXPECT_EQ(Run("return redis.pcall('x')"), "-ERR no such command\r\n");
  EXPECT_EQ(Run("x y"),
            "ERR Error compiling script (new function): user_script:1: '=' expected near 'y'");
}

TEST_F(VmTest, NothingOfARunIsLeftForTheNextOne) {
  const Result<std::string> image =
      vm_.Compile("rawset(_G, 'n', (rawget(_G, 'n') or 0) + 1) return n");
  ASSERT_TRUE(image.ok());
  EXPECT_EQ(RunImage(*image, {.name = "sha"}), ":1\r\n");
  EXPECT_EQ(RunImage(*image, {.name = "sha"}), ":1\r\n");
}

TEST_F(VmTest, EveryVmComputesTheSame) {
  // Tables and functions as keys stand in the order of their addresses.
  const char* source =
      "local t = {} for i = 1, 100 do t[{}] = i t[function() return i end] = -i end "
      "local r = {} for k, v in pairs(t) do r[#r + 1] = v end "
      "r[#r + 1] = tostring({}) r[#r + 1] = tostring(math.random()) r[#r + 1] = "
      "collectgarbage('count') "
      "return r";
  const std::string first = Run(source);
  EXPECT_NE(first.find("table: 0x"), std::string::npos) << first;
  Vm other;
  const Result<std::string> image = other.Compile(source);
  ASSERT_TRUE(image.ok());
  std::string reply;
  resp::Writer writer(&reply, 2);
  EXPECT_EQ(other.Run(*image, {.name = "sha"}, limits_, &host_, writer), End::kReplied);
  EXPECT_EQ(reply, first);
}

TEST_F(VmTest, UnpackRefusesMoreThanTheStackHolds) {
  for (const char* script : {"return unpack({}, 0, 2^31 - 1)", "return unpack({}, -2^31, 2^31)",
                             "return unpack({}, 1, 1e6)", "return unpack({}, -2^63, 2^62)"}) {
    const std::string reply = Run(script);
    EXPECT_NE(reply.find("too many results to unpack"), std::string::npos) << script << reply;
  }
  EXPECT_EQ(Run("return {unpack({1, 2, 3}, 2)}"), "*2\r\n:2\r\n:3\r\n");
  EXPECT_EQ(Run("return {unpack({1, 2, 3}, 3, 2)}"), "*0\r\n");
}

// One replica that has no memory must not give a script another answer.
TEST_F(VmTest, AnExceptionInACommandEndsTheProcess) {
  EXPECT_DEATH(Run("return redis.pcall('throw')"), "");
}

TEST_F(VmTest, AScriptWithoutEndIsStopped) {
  limits_.steps = 1'000'000;
  const std::string stopped =
      "stopped -ERR the script was stopped after 1000000 steps (script-steps)\r\n";
  EXPECT_EQ(Run("while true do end"), stopped);
  EXPECT_EQ(Run("while true do pcall(function() while true do end end) end"), stopped);
  EXPECT_EQ(Run("local function f() return f() end return f()"), stopped);
  EXPECT_EQ(Run("while true do coroutine.wrap(function() while true do end end)() end"), stopped);
  EXPECT_EQ(Run("return load(function() return 'x = 1 ' end)"), stopped);
  EXPECT_EQ(Run("return string.rep('x', 1e7)"), stopped);
  EXPECT_EQ(Run("local t = {} for i = 1, 30 do t = {t, t} end return t"), stopped);
  // And nothing of it hinders the next one.
  EXPECT_EQ(Run("return 1"), ":1\r\n");
}

// Instructions that take as long as thousands of others: within their count alone, each of these
// would run for minutes or hours.
TEST_F(VmTest, WorkWithinLuaIsCounted) {
  limits_.steps = 10'000'000;
  for (const char* script : {
           // Strings that are long: compared, joined to one that exists, read as numbers.
           "local s = ('x'):rep(2^25) local t = s .. 'y' while true do local less = s < t end",
           "local s = ('x'):rep(2^25) local t = s .. 'y' while true do local same = s .. 'y' end",
           "local s = ('1'):rep(2^25) while true do local n = s + 0 end",
           "local s = ('1'):rep(2^25) while true do tonumber(s) end",
           "local s = ('1'):rep(2^25) while true do tonumber(s, 8) end",
           // Strings whose hashes are equal, as Lua looks at every third byte of these.
           "local t = {} for i = 1, 1e6 do "
           "t[i] = ('x'):rep(40) .. ('%08d'):format(i):gsub('.', '%0xx') end",
           // Numbers that are, as keys of a table.
           "local t = {} for i = 1, 1e5 do t[i * 2^32 + 2^20 - i] = i end",
           // A queue whose front has gone.
           "local t = {} for i = 1, 1e5 do t[i] = i end for i = 1, 1e5 do t[next(t)] = nil end",
           "local t = {} for i = 1, 1e5 do t[-i] = i end for i = 1, 1e5 do t[next(t)] = nil end",
           // Arguments by the thousand.
           "local function f(...) end local t = {} for i = 1, 7000 do t[i] = i end "
           "local function g(...) while true do f(...) end end g(unpack(t))",
           // Tables that ask each other.
           "local t = {} for i = 1, 90 do t = setmetatable({}, {__index = t}) end "
           "for i = 1, 1e6 do local x = t.x end",
           // Loops within Lua that are longer than they look.
           "local t = {} for i = 1, 2^20 do t[i] = i end for i = 1, 17 do t['a' .. i] = 1 end "
           "local k = 2^20 + 1 while k < 2^31 do t[k] = 1 k = k * 2 end while true do local n = #t "
           "end",
           "local t = {} for i = 1, 2^20 do t[i] = i end t.a = 1 t.b = 1 "
           "for i = 1, 1e9 do local k = i + 0.5 t[k] = 1 t[k] = nil end",
           "local s = ('\\0'):rep(2^22) local u = s .. 'y' while true do local l = s < u end",
           "local t = {} for i = 1, 90 do t = setmetatable({}, {__index = t}) end "
           "while true do local x = t[nil] end",
           "local f = loadstring('local a = nil + 1', ('x'):rep(2^22)) while true do pcall(f) end",
           "local t = {} for i = 1, 2^21 do t[i] = i end while true do loadstring('') local x = {} "
           "end",
           "local b, s = string.byte, ('x'):rep(7900) while true do b(s, 1, 7900) end",
           "local s, n = '1.2345678e-300' while true do n = s + s end",
           "local t = {} for i = 1, 2^16 do t[i] = (i * 1664525 + 1013904223) % 2^16 + 1 end "
           "local f = loadstring('local t = ... return function() local t, i = t, 1 ' .. "
           "('i = t[i] '):rep(980) .. 'end')(t) while true do coroutine.wrap(f)() end",
           // Texts that take long to compile.
           "while true do loadstring('local a return ' .. ('a or '):rep(8e4) .. 'a') end",
           "while true do loadstring('local a return ' .. ('a and '):rep(8e4) .. 'a') end",
           "while true do loadstring('local a while a do ' .. ('if a then break end '):rep(8e4) .. "
           "' end') end",
           "while true do loadstring('local a if a then ' .. ('elseif a then '):rep(8e4) .. 'end') "
           "end",
           // An error that has its own handler, and a hook that does not see that.
           "local m, e = 'the script has taken all its steps', '' "
           "local k = {('x'):rep(500) .. ('y'):rep(500) .. #m} "
           "xpcall(function() while true do end end, function() while true do end end)",
           // An error is explained by all that the function did before.
           "local f = loadstring('local a if a then ' .. ('a = a '):rep(1e5) .. 'end return a.b') "
           "while true do pcall(f) end",
       }) {
    EXPECT_EQ(Run(script),
              "stopped -ERR the script was stopped after 10000000 steps (script-steps)\r\n")
        << script;
  }
  // How often garbage is collected is not for a script to say.
  EXPECT_EQ(Run("collectgarbage('setpause', 0) collectgarbage('setstepmul', 1e9) local t = {} "
                "for i = 1, 1e5 do t[i] = {} end for i = 1, 5e5 do t[1] = {} end return 1"),
            ":1\r\n");
}

// A coroutine that is not running has nobody to whom Lua could tell that there is no memory.
TEST_F(VmTest, LimitsMetWhileResumingEndTheScriptAlone) {
  limits_.steps = 300'000;
  for (int i = 0; i < 300; ++i) {
    const std::string reply =
        Run("local t = {} for i = 1, 7000 do t[i] = i end for i = 1, " + std::to_string(i * 7) +
            " do end local f = function() end "
            "while true do coroutine.resume(coroutine.create(f), unpack(t)) end");
    ASSERT_TRUE(reply.starts_with("stopped ")) << reply;
  }
  limits_.steps = 100'000'000;
  limits_.memory_bytes = 4 << 20;
  for (int i = 0; i < 300; ++i) {
    Run("local t = {} for i = 1, 7000 do t[i] = i end local co = coroutine.create(function() end) "
        "local keep = {} for i = 1, 4000 do keep[i] = 0 end local x = ('x'):rep(" +
        std::to_string(2000 + i * 13) +
        ") local function d() end local function g(...) d(...) "
        "pcall(function() for i = 1, 4000 do keep[i] = x .. i end end) "
        "coroutine.resume(co, ...) return 1 end return g(unpack(t))");
  }
  EXPECT_EQ(Run("return 1"), ":1\r\n");
}

// Where there was no memory for one of its parts, `next` goes through a table without end.
TEST_F(VmTest, ATableThatIsHalfResizedIsNotGoneThrough) {
  for (uint64_t steps = 5'000; steps < 30'000; steps += 10) {
    limits_.steps = steps;
    const std::string reply =
        Run("local t = {source = 1, line = 1} for i = 1, 511 do t['k' .. i] = true end "
            "for i = 511, 1, -1 do t[i] = true end "
            "local co = coroutine.create(function() t.more = true end) "
            "coroutine.resume(co) error(t)");
    EXPECT_TRUE(reply.starts_with("stopped ") || reply.starts_with("-ERR the script failed"))
        << reply;
  }
}

TEST_F(VmTest, ALibraryThatTakesAllStepsIsNotLoaded) {
  std::vector<Function> functions;
  const Result<std::string> image = vm_.Load(
      "redis.register_function('f', function() return 1 end) "
      "coroutine.resume(coroutine.create(function() while true do end end))",
      &functions);
  EXPECT_FALSE(image.ok());
}

TEST_F(VmTest, AScriptThatWantsTooMuchMemoryIsStopped) {
  limits_.memory_bytes = 16 << 20;
  const std::string stopped =
      "stopped -ERR the script was stopped: it needs more than 16777216 bytes of memory "
      "(script-memory)\r\n";
  EXPECT_EQ(Run("return string.rep('x', 2e7)"), stopped);
  EXPECT_EQ(Run("local t = {} while true do t[#t + 1] = {} end"), stopped);
  EXPECT_NE(Run("local s = (' '):rep(2^16) load(function() return s end)").find("script-memory"),
            std::string::npos);
  EXPECT_EQ(Run("local s = 'x' while true do s = s .. s end"), stopped);
  EXPECT_EQ(Run("local s = pcall(string.rep, 'x', 2e7) return s"), stopped);
  // What is garbage does not count.
  EXPECT_EQ(Run("for i = 1, 1000 do local s = string.rep('x', 100000 + i) end return 1"), ":1\r\n");
}

TEST_F(VmTest, TheHostStopsAScriptAndNoPcallHoldsIt) {
  EXPECT_EQ(Run("pcall(redis.call, 'stop') redis.call('set', 'k', 'v') return 1"),
            "stopped -ERR enough\r\n");
  EXPECT_TRUE(host_.values.empty());
}

TEST_F(VmTest, ALibraryRegistersItsFunctions) {
  std::vector<Function> functions;
  const Result<std::string> image = vm_.Load(
      "local n = 0 redis.register_function('f', function(keys, args) n = n + 1 "
      "return {n, keys[1], args[1]} end) "
      "redis.register_function{function_name = 'g', callback = function() return 2 end, "
      "flags = {'no-writes'}, description = 'd'}",
      &functions);
  ASSERT_TRUE(image.ok()) << image.status().message();
  ASSERT_EQ(functions.size(), 2u);
  EXPECT_EQ(functions[0].name, "f");
  EXPECT_EQ(functions[1].flags, std::vector<std::string>{"no-writes"});
  const std::vector<std::string_view> keys = {"k"}, args = {"a"};
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(RunImage(*image, {.name = "f", .is_function = true, .keys = keys, .args = args}),
              "*3\r\n:1\r\n$1\r\nk\r\n$1\r\na\r\n");
  }
}

TEST_F(VmTest, BytecodeIsRefused) {
  EXPECT_EQ(
      Run("local f, e = loadstring(string.dump(function() return 1 end)) return {tostring(f), e}"),
      "*2\r\n$3\r\nnil\r\n$23\r\nbytecode is not allowed\r\n");
  EXPECT_EQ(Run("\x1bLua"), "ERR Error compiling script (new function): bytecode is not allowed");
}

}  // namespace
}  // namespace metastore::script
