// Runs every command that apply can run on its inputs in worst_inputs.txt, under a small
// command-memory and with empty caches. It bounds the allocations, the steps and the serial reads.
#include <fmt/format.h>
#include <gtest/gtest.h>
#ifdef __APPLE__
#include <malloc/malloc.h>
#define malloc_usable_size malloc_size
#else
#include <malloc.h>
#endif

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <set>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "base/random.h"
#include "commands/core/command_table.h"
#include "features/search/derived/follower.h"
#include "features/search/indexer.h"
#include "tests/support/machine_node.h"
#include "tests/support/sanitized.h"
#include "tests/support/seed.h"

namespace {

// Of this thread. Lua's heap has its own allocator and limit.
thread_local int64_t heap_bytes = 0;
thread_local int64_t peak_heap_bytes = 0;

}  // namespace

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
[[gnu::noinline]] void* operator new(size_t size) {
  void* const block = std::malloc(std::max<size_t>(size, 1));
  if (block == nullptr) throw std::bad_alloc();
  heap_bytes += static_cast<int64_t>(malloc_usable_size(block));
  peak_heap_bytes = std::max(peak_heap_bytes, heap_bytes);
  return block;
}
[[gnu::noinline]] void operator delete(void* block) noexcept {
  heap_bytes -= static_cast<int64_t>(malloc_usable_size(block));
  std::free(block);
}
void operator delete(void* block, size_t /*size*/) noexcept { operator delete(block); }
#endif

namespace metastore::machine_node {
namespace {

constexpr int kElements = 2000;
constexpr int64_t kBudgetBytes = 4 << 20;
// For the entry, the first part of a reply, and what a read gets without the pool.
constexpr int64_t kUnchargedBytes = 2 << 20;

template <class Function>
int64_t PeakBytesOf(Function function) {
  const int64_t before = peak_heap_bytes = heap_bytes;
  function();
  return peak_heap_bytes - before;
}

std::string Repeated(const std::string& text, int times) {
  std::string all;
  for (int i = 0; i < times; ++i) all += text;
  return all;
}

// It compiles to about 400 KB.
std::string CostlyPath() { return "$[?(" + Repeated(R"(@=~"(a{60}){66}"||)", 12) + "@==1)]"; }

Command CostlyPaths(int count) {
  Command paths;
  for (int i = 0; i < count; ++i) paths.push_back(CostlyPath() + ".a" + std::to_string(i));
  return paths;
}

Command CostlyFields(int count) {
  Command fields;
  for (int i = 0; i < count; ++i) {
    fields.insert(fields.end(), {CostlyPath(), "AS", fmt::format("f{}", i), "TAG"});
  }
  return fields;
}

// Long and hard to compress, so that few elements share a block.
std::string LongName(std::string name) {
  Random random(std::hash<std::string>()(name));
  for (name += ':'; name.size() < 200;) name += std::to_string(random.Next());
  return name;
}

std::string ManyWords(size_t bytes) {
  std::string text;
  for (int i = 0; text.size() < bytes; ++i) text += fmt::format("w{} ", i);
  return text;
}

// Apply refuses these, so they run as on an I/O thread.
constexpr const char* kContentQueries[] = {
    "FT.SEARCH content w1 WITHSCORES LIMIT 0 2000",
    "FT.SEARCH content 'w1* | *11* | %%%w123%%% | \"w1 w2\"' SORTBY text NOCONTENT LIMIT 0 2000",
    "FT.SEARCH content ALTERNATIVES NOCONTENT",
    "FT.SEARCH content '-w7=>[KNN 4000000000 @v $p]' PARAMS 2 p 1234 DIALECT 2 LIMIT 0 2000",
    "FT.SEARCH content '@v:[VECTOR_RANGE 1e9 $p] ~w1' PARAMS 2 p 1234 DIALECT 2 LIMIT 0 2000",
    "FT.HYBRID content SEARCH w1 VSIM @v 1234 LOAD * LIMIT 0 2000",
    "FT.AGGREGATE content w1 ADDSCORES LOAD * GROUPBY 1 @text REDUCE TOLIST 1 @__score"};

struct Input {
  std::string line;
  bool is_refused;
};

std::vector<Input> ReadInputs() {
  std::vector<Input> inputs;
  std::ifstream file("tests/command_walk/worst_inputs.txt");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    const bool is_refused = line.starts_with('!');
    line.erase(0, is_refused ? 1 : 0);
    const std::string names = line.substr(0, line.find(' '));
    for (const std::string_view name : SplitAtAny(names, "|")) {
      inputs.push_back({std::string(name) + line.substr(names.size()), is_refused});
    }
  }
  return inputs;
}

const server::Command* CommandOf(const Command& words) {
  const server::Command* command = server::CommandTable::All().Find(words[0]);
  const server::Command* sub = words.size() > 1 ? command->FindSubcommand(words[1]) : nullptr;
  return sub != nullptr ? sub : command;
}

class CommandWalkTest : public testing::Test {
 protected:
  ~CommandWalkTest() override { MemoryBudget::SetReadPoolBytes(UINT64_MAX); }

  Command Expand(std::string line) const {
    if (const size_t open = line.find('<'); open != std::string::npos) {
      const size_t length = line.find('>') - open;
      std::string all;
      for (int i = 1; i <= kElements; ++i) {
        for (const char c : line.substr(open + 1, length - 1) + " ") {
          all += c == '#' ? std::to_string(i) : std::string(1, c);
        }
      }
      line.replace(open, length + 1, all);
    }
    Command command;
    for (const std::string& word : Split(line)) {
      const auto found = words_.find(word);
      const Command& words = found != words_.end()
                                 ? found->second
                                 : Command{word.starts_with('%') ? LongName(word) : word};
      command.insert(command.end(), words.begin(), words.end());
    }
    return command;
  }

  resp::Value Do(const std::string& line) {
    resp::Value reply = node_.Apply({Expand(line)});
    EXPECT_NE(reply.type, resp::Type::kError) << line << ": " << reply.text;
    return reply;
  }

  void Fill() {
    std::string items;
    std::vector<Command> rows;
    for (int i = 1; i <= kElements; ++i) {
      items += fmt::format(R"("i{}":{{"n":1,"list":[true]}},)", i);
      rows.push_back(Expand(fmt::format("HSET doc:{0} n {0} tags %{0}", i)));
      rows.push_back(
          Split(fmt::format("HSET item:{0} text 'w1 w2 w{0}' place 1.{0},1 v {1}", i, 1000 + i)));
      rows.push_back(Expand(fmt::format("XADD stream {0}-1 f %{0}", i)));
      Command& set = rows.emplace_back(Expand(fmt::format("SADD set:{}", i % 100)));
      for (int n = 0; n < 3; ++n) set.push_back(LongName(fmt::format("{}.{}", i, n)));
    }
    const std::string deep = Repeated(R"({"d":)", 120) + R"({"tag":"a"})" + std::string(120, '}');
    Do("FT.CREATE hashes PREFIX 1 doc: SCHEMA n NUMERIC tags TAG");
    Do("FT.CREATE documents ON JSON PREFIX 1 json SCHEMA $..tag AS tag TAG");
    Do("FT.CREATE content PREFIX 1 item: SCHEMA text TEXT place GEO "
       "v VECTOR HNSW 6 TYPE UINT8 DIM 4 DISTANCE_METRIC L2");
    Do("FT.ALIASADD alias hashes");
    node_.Apply(rows);
    Do("HSET item:0 text PROSE");
    words_["DOCUMENT"] = {"{" + items + R"("deep":)" + deep + "}"};
    Do("JSON.SET json $ DOCUMENT");
    for (const char* line :
         {"SET string LONG", "SETRANGE short 300 x", "HSET hash <%# v>", "RPUSH list <%#>",
          "SADD set <%#>", "ZADD zset <# %#>", "GEOADD geo <1.# 1 %#>", "PFADD hll <#>",
          "BF.MADD bloom <#>", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >",
          "FUNCTION LOAD LIBRARY", "IMPORT BEGIN load"}) {
      Do(line);
    }
    words_["TOKEN"] = {Show(Do("LOCK ACQUIRE lock owner 100000"))};
    words_["SHA"] = {Do("SCRIPT LOAD 'return ARGV'").text};
    words_["DUMPED"] = {Do("DUMP hash").text};
    words_["FUNCTIONS"] = {Do("FUNCTION DUMP").text};
    words_["FILTER"] = {Do("BF.SCANDUMP bloom 0").children.at(1).text};
    node_.Persist();
    node_.DiscardUncommitted();
    SetBudget(kBudgetBytes);
  }

  // Returns to the state after Fill.
  void Undo(const Command& command) {
    if (CommandOf(command)->spec->handler.write != nullptr) {
      node_.DiscardUncommitted();
    } else {
      node_.DropCaches();
    }
  }

  // A command that really uses much memory must fail, or use less, under half as large a budget.
  // False if it uses too little to tell.
  bool ExpectHalfIsCharged(const std::vector<Command>& commands) {
    const auto used_under = [&](int64_t budget_bytes) {
      SetBudget(budget_bytes);
      // The caches are not charged, so a read fills them first.
      if (CommandOf(commands[0])->spec->handler.write == nullptr) node_.ApplyUnparsed(commands);
      Command lookup = commands[0];
      lookup[0] = "EXISTS";
      lookup.emplace_back("key");
      node_.ApplyUnparsed({lookup});
      const int64_t peak_bytes = PeakBytesOf([&] { node_.ApplyUnparsed(commands); });
      Undo(commands[0]);
      SetBudget(kBudgetBytes);
      return peak_bytes - kUnchargedBytes;
    };
    const int64_t budget_bytes = used_under(64 << 20) / 4;
    if (budget_bytes <= 0) return false;
    EXPECT_LE(used_under(budget_bytes), 2 * budget_bytes);
    return true;
  }

  void SetBudget(int64_t bytes) {
    node_.budget_bytes = bytes;
    MemoryBudget::SetReadPoolBytes(bytes);
  }

  Node node_;
  std::map<std::string, Command> words_ = {
      {"LONG", {std::string(256 << 10, 'x')}},
      {"PROSE", {ManyWords(64 << 10)}},
      {"ALTERNATIVES", {Repeated("w1*|", 1000) + "w2"}},
      {"PATH", {CostlyPath()}},
      {"PATHS", CostlyPaths(100)},
      {"COSTLY", CostlyFields(20)},
      {"LIBRARY",
       {"#!lua name=library\nredis.register_function{function_name='f', flags={'no-writes'}, "
        "callback=function(keys, args) return args end}"}}};
};

TEST_F(CommandWalkTest, EveryCommandThatApplyCanRunHasAnInput) {
  std::set<const server::Command*> covered;
  for (const Input& input : ReadInputs()) covered.insert(CommandOf(Split(input.line)));
  const server::CommandTable& table = server::CommandTable::All();
  for (uint32_t i = 0; i < table.size(); ++i) {
    const server::Command& command = table.at(i);
    const commands::Handler& handler = command.spec->handler;
    if (handler.local != nullptr || (handler.read == nullptr && handler.write == nullptr)) continue;
    EXPECT_TRUE(covered.contains(&command)) << command.full_name << " needs a worst-case input";
  }
}

TEST_F(CommandWalkTest, EachInputStaysWithinItsStepsAndIsChargedForItsMemory) {
  Fill();
  int measured = 0;
  for (const Input& input : ReadInputs()) {
    SCOPED_TRACE(input.line);
    const std::vector<Command> commands = {Expand(input.line)};
    const commands::Handler& handler = CommandOf(commands[0])->spec->handler;
    const bool is_write = handler.write != nullptr;
    if (!is_write && handler.read == nullptr) {
      ADD_FAILURE() << "apply cannot run a local command";
      continue;
    }
    const uint64_t steps_before = node_.txn().script_steps();
    const uint64_t bytes_before = node_.txn().bytes();
    std::string reply;
    const int64_t peak_bytes = PeakBytesOf([&] { reply = node_.ApplyUnparsed(commands); });
    const uint64_t steps = node_.txn().script_steps() - steps_before;
    if (input.is_refused || !reply.starts_with("-OOM")) {
      EXPECT_EQ(reply.starts_with('-'), input.is_refused) << reply.substr(0, 200);
    }
    // The request, the cached pages and the allocator's rounding are not charged.
    EXPECT_LE(peak_bytes, 2 * kBudgetBytes);
    EXPECT_LE(steps, search::kMaxUpkeepSteps);
    // A write that stores or replies much must count steps, or nothing could limit or stop it.
    if (is_write && !reply.starts_with('-')) {
      EXPECT_LE(node_.txn().bytes() - bytes_before + reply.size(), 1024 * (steps + 16));
    }
    Undo(commands[0]);
    // What succeeds in little memory would not use more under a larger budget.
    const bool may_use_much = reply.starts_with('-') || peak_bytes > kUnchargedBytes / 2;
    if (may_use_much && ExpectHalfIsCharged(commands)) ++measured;
  }
  if (!test::kSanitized) {
    EXPECT_GT(measured, 20);
  }
}

TEST_F(CommandWalkTest, QueriesOfTextAndVectorsStayWithinTheirMemory) {
  Fill();
  const std::unique_ptr<engine::View> view = node_.NewView();
  const engine::ScratchDirectory checkpoints;
  search::Follower follower({checkpoints.path(), /*max_bytes=*/64 << 20});
  for (const bool is_derived : {false, true}) {
    while (is_derived && follower.Advance(*view, 0)) continue;
    for (const char* line : kContentQueries) {
      const Command command = Expand(line);
      std::string reply;
      EXPECT_LE(PeakBytesOf([&] { reply = node_.ReadUnparsed(*view, command); }), 2 * kBudgetBytes)
          << line;
      EXPECT_TRUE(reply.starts_with('*') || reply.starts_with("-OOM")) << line << ": " << reply;
    }
  }
}

TEST_F(CommandWalkTest, EachInputNeedsFewSerialReads) {
  Fill();
  uint64_t all_reads = 0;
  for (const Input& input : ReadInputs()) {
    const Command command = Expand(input.line);
    const auto [reads, rounds] = node_.ApplyOnSlowDisk({command});
    Undo(command);
    EXPECT_LT(rounds, 30 + reads / 8) << input.line << ": " << reads << " reads";
    all_reads += reads;
  }
  EXPECT_GT(all_reads, 5000u);
}

TEST_F(CommandWalkTest, ADryRunOfEachInputSurvivesMissingDataAndChangesNothing) {
  Fill();
  const uint64_t digest = node_.digest();
  Random seeds(test::Seed());
  for (const Input& input : ReadInputs()) {
    node_.RunDryWithMissingData({Expand(input.line)}, seeds.Next());
  }
  EXPECT_EQ(node_.digest(), digest);
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
}

TEST_F(CommandWalkTest, LoadingCodeStaysWithinTheBudget) {
  node_.budget_bytes = kBudgetBytes;
  const auto load = [&](const std::string& code) {
    return node_.Apply({{"FUNCTION", "LOAD", "#!lua name=l\n" + code}}).text;
  };
  EXPECT_NE(load("local s = 'x' for i = 1, 24 do s = s .. s end").find("needs more than"),
            std::string::npos);
  EXPECT_NE(load("local s = 'x' for i = 1, 19 do s = s .. s end for i = 1, 100 do "
                 "redis.register_function{function_name='f'..i, description=s, callback=function() "
                 "end} end")
                .find("exceed command-memory"),
            std::string::npos);
  const std::string source = Repeated("do local a = 1 end ", 20'000);
  EXPECT_TRUE(node_.Apply({{"SCRIPT", "LOAD", source}}).text.starts_with("OOM"));
  EXPECT_TRUE(node_.Apply({{"EVAL", source, "0"}}).text.starts_with("OOM"));
  MemoryBudget::SetReadPoolBytes(kBudgetBytes);
  EXPECT_TRUE(node_.Apply({{"EVAL_RO", source, "0"}}).text.starts_with("OOM"));
}

TEST_F(CommandWalkTest, AReplyOfIntegersStaysWithinTheBudget) {
  Command push(200'000, "x");
  push[0] = "RPUSH";
  node_.Apply({push});
  MemoryBudget::SetReadPoolBytes(kBudgetBytes);
  EXPECT_TRUE(node_.Do("LPOS x x COUNT 0").starts_with("OOM"));
  EXPECT_EQ(node_.Do("LPOS x x COUNT 2"), "[0 1]");
}

TEST_F(CommandWalkTest, CostlyIndexesOfVersion10AreLoadedAndUpdatedInLittleMemory) {
  node_.version = engine::kBoundedWork;
  for (int i = 0; i < 4; ++i) Do(fmt::format("FT.CREATE i{} ON JSON SCHEMA COSTLY", i));
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
  EXPECT_LE(PeakBytesOf([&] { Do(R"(JSON.SET json $ '{"a":"b"}')"); }), kBudgetBytes);
  EXPECT_EQ(node_.Do("FT.SEARCH i3 * NOCONTENT"), "[1 json]");
}

}  // namespace
}  // namespace metastore::machine_node
