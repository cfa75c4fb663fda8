// A pinned program must behave exactly as one whose whole image is copied before each run.
#include "script/pinned_program.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "base/random.h"
#include "script/heap_loan.h"

namespace metastore::script {
namespace {

class EchoHost final : public Host {
 public:
  Answer Call(std::span<const std::string_view> args, int protocol,
              std::string* reply) noexcept override {
    resp::Writer(reply, protocol).Bulk(args.back());
    return Answer::kReplied;
  }
  Result<bool> MayCall(std::span<const std::string_view> /*args*/) override { return true; }
  void Log(int /*level*/, std::string_view /*line*/) override {}
};

// All functions but the first leave something behind, and `look` replies with what it finds.
constexpr std::array<std::string_view, 10> kFunctions = {
    "small", "look", "upvalue", "rows", "library", "collect", "strings", "fail", "spin", "hoard"};
constexpr std::string_view kLibraryOfChanges = R"lua(
local count, rows = 0, {}
for i = 1, 500 do rows[i] = {n = i} end
redis.register_function('small', function(k, a) return redis.call('echo', a[1]) end)
redis.register_function('look', function()
  local sum, order = 0, {}
  for i = 1, #rows do sum = sum + rows[i].n + (rows[i].missing or 0) end
  for key in pairs({[{}] = 1, [{}] = 2, [rows] = 3}) do order[#order + 1] = tostring(key) end
  return {count, sum, order, string.len('ab'), tostring(collectgarbage('count')), math.random(99)}
end)
redis.register_function('upvalue', function() count = count + 1 return count end)
redis.register_function('rows', function(k, a)
  local row = rows[a[1] % 500 + 1]
  row.n = row.n + 1
  setmetatable(row, {__index = function() return 1 end})
  table.insert(rows, {n = 1})
  return {row.n, #rows}
end)
redis.register_function('library', function() string.len = string.upper end)
redis.register_function('collect', function() rows = nil return collectgarbage() end)
redis.register_function('strings', function(k, a)
  for i = 1, 3000 do rows[a[1] .. i] = i end
end)
redis.register_function('fail', function() count = 5 error('late') end)
redis.register_function('spin', function() while true do count = count + 1 end end)
redis.register_function('hoard', function() rows[1].n = string.rep('x', 8e6) end)
)lua";

std::string LibraryWith(int more_functions) {
  std::string text(kLibraryOfChanges);
  for (int i = 0; i < more_functions; ++i) {
    const std::string n = std::to_string(i);
    text += "redis.register_function('f" + n + "', function(k, a) local t = {} " +
            "for i = 1, #a do t[i] = a[i] .. 'x' end return redis.call('hget', k[1], #t + " + n +
            ") end)\n";
  }
  return text;
}

class PinnedProgramTest : public testing::Test {
 protected:
  static std::unique_ptr<PinnedProgram> Pin(std::string_view library) {
    return PinnedProgram::Make(Dialect::kRedis8, ProgramKind::kLibrary, library);
  }
  // The reply and the steps.
  std::string Run(PinnedProgram& program, std::string_view function, std::string_view arg = "1") {
    std::string reply;
    resp::Writer writer(&reply, 2);
    program.Run({.name = function, .is_function = true, .args = {&arg, 1}}, limits_, &host_,
                writer);
    return reply + std::to_string(program.vm().steps());
  }
  std::string RunCopy(std::string_view image, std::string_view function, std::string_view arg) {
    std::string reply;
    resp::Writer writer(&reply, 2);
    vm_.Run(image, {.name = function, .is_function = true, .args = {&arg, 1}}, limits_, &host_,
            writer);
    return reply + std::to_string(vm_.steps());
  }

  Vm vm_;
  EchoHost host_;
  Limits limits_ = {.steps = 600'000, .memory_bytes = 4 << 20};
};

TEST_F(PinnedProgramTest, RepliesAndStepsAreThoseOfAFreshCopyWhateverRanBefore) {
  const std::string library = LibraryWith(200);
  std::vector<Function> functions;
  const Result<std::string> image = vm_.Load(library, &functions);
  ASSERT_TRUE(image.ok()) << image.status().message();
  const std::unique_ptr<PinnedProgram> program = Pin(library);
  ASSERT_NE(program, nullptr);
  Random random(1);
  for (uint64_t i = 0; i < 2 * PinnedProgram::kRunsPerProtection + 100; ++i) {
    // The later functions write to most pages, which would hide a page that the others miss.
    const size_t choices = i % PinnedProgram::kRunsPerProtection < 900 ? 5 : kFunctions.size();
    const std::string_view function = kFunctions[random.Next() % choices];
    const std::string arg = std::to_string(random.Next() % 100'000);
    ASSERT_EQ(Run(*program, function, arg), RunCopy(*image, function, arg)) << i << function;
  }
}

TEST_F(PinnedProgramTest, ASmallFunctionCopiesFewPagesOfALibraryOfAnySize) {
  const auto page_bytes = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  for (const int functions : {300, 3000}) {
    const std::unique_ptr<PinnedProgram> program = Pin(LibraryWith(functions));
    for (int i = 0; i < 10; ++i) Run(*program, "small");
    EXPECT_LE(program->copied_bytes(), 24 * page_bytes) << program->image_bytes();
  }
}

TEST_F(PinnedProgramTest, ARunThatWritesEverywhereSlowsDownOnlySoManyOthers) {
  const std::unique_ptr<PinnedProgram> program = Pin(LibraryWith(1000));
  Run(*program, "small");
  Run(*program, "collect");
  const uint64_t few = program->copied_bytes();
  Run(*program, "small");
  EXPECT_GT(program->copied_bytes(), few);
  for (uint64_t i = 0; i < PinnedProgram::kRunsPerProtection; ++i) Run(*program, "small");
  EXPECT_EQ(program->copied_bytes(), few);
}

TEST_F(PinnedProgramTest, AReadThatReturnsItsHeapLeavesALargeImageIntact) {
  limits_ = {};
  const std::unique_ptr<PinnedProgram> program =
      Pin("local pad = {} for i = 1, 100000 do pad[i] = {} end "
          "redis.register_function('pad', function() return pad end)" +
          LibraryWith(0));
  ASSERT_GT(program->image_bytes(), 8U << 20);
  const std::string before = Run(*program, "look");
  {
    const MemoryBudget budget(MemoryBudget::ForRead{});
    const HeapLoan loan;
    Run(*program, "hoard");
  }
  EXPECT_EQ(Run(*program, "look"), before);
}

TEST_F(PinnedProgramTest, OnlySoManyProgramsArePinnedAtOnce) {
  const auto pin = [] { return PinnedProgram::Make(Dialect::kRedis8, ProgramKind::kScript, ""); };
  std::vector<std::unique_ptr<PinnedProgram>> programs;
  for (size_t i = 0; i < WrittenPages::kMaxRanges; ++i) {
    ASSERT_NE(programs.emplace_back(pin()), nullptr);
  }
  EXPECT_EQ(pin(), nullptr);
  programs.pop_back();
  EXPECT_NE(pin(), nullptr);
}

TEST_F(PinnedProgramTest, OtherFaultsStillEndTheProcess) {
  const std::unique_ptr<PinnedProgram> program = Pin(LibraryWith(0));
  void* const page = ::mmap(nullptr, 1, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  EXPECT_DEATH(*static_cast<volatile char*>(page) = 1, "");
  EXPECT_DEATH(static_cast<void>(::raise(SIGSEGV)), "");
  ::munmap(page, 1);
}

}  // namespace
}  // namespace metastore::script
