// Random writes and queries. Each answer is compared with a full scan that reads the keys with
// ordinary commands and shares no code with the indexes. SEARCH_ROUNDS makes the run longer.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.h"
#include "base/random.h"
#include "features/search/search.h"
#include "tests/features/search/node.h"
#include "tests/support/seed.h"
#include "types/core/keyspace_rows.h"

namespace metastore::search {
namespace {

// Fields that begin with 'n' are numeric. The index "h" is on hashes, and "j" on JSON.
constexpr std::string_view kCreateOnHashes =
    "FT.CREATE h PREFIX 2 a: b: SCHEMA t TAG SORTABLE ts TAG n NUMERIC ns NUMERIC nbad NUMERIC";
constexpr std::string_view kCreateOnJson =
    "FT.CREATE j ON JSON PREFIX 2 a: b: SCHEMA $.t AS t TAG $.ts[*] AS ts TAG $.n AS n NUMERIC "
    "$.ns AS ns NUMERIC $.nbad AS nbad NUMERIC";
const Lines kQueriedFields = {"t", "ts", "n", "ns"};

// KEY, TAG and NUMBER are replaced at random, and MANY by enough fields to spread a hash.
constexpr std::string_view kKeyWrites[] = {
    "HSET KEY t TAG n NUMBER", "HSET KEY t TAG n NUMBER ts TAG,TAG,TAG ns NUMBER",
    "HSET KEY t TAG n NUMBER ts TAG", "HSET KEY t TAG n NUMBER MANY", "HINCRBY KEY n NUMBER",
    "HDEL KEY nbad ts", R"(JSON.SET KEY $ '{"t":"TAG","n":NUMBER}')",
    R"(JSON.SET KEY $ '{"t":"TAG","n":NUMBER,"ts":["TAG","TAG"],"ns":[NUMBER,NUMBER]}')",
    R"(JSON.ARRAPPEND KEY $.ts '"TAG"')", "JSON.NUMINCRBY KEY $.n NUMBER", "JSON.DEL KEY $.ns[0]",
    "DEL KEY", "RENAME KEY KEY", "COPY KEY KEY REPLACE", "PEXPIRE KEY 2NUMBER", "PERSIST KEY",
    // The rest leave documents without "t" or "n", and are not used in every run.
    "SET KEY string", "MOVE KEY 1", "HSET KEY nbad word", "HSET KEY other 1", "HDEL KEY t n",
    "HPEXPIRE KEY 15 FIELDS 1 t", "HPEXPIRE KEY 25 FIELDS 3 n ts other",
    "HPEXPIRE KEY 35 FIELDS 5 t n ts ns other", R"(JSON.MERGE KEY $ '{"t":null,"ns":NUMBER}')",
    R"(JSON.SET KEY $.nbad '"word"')"};
constexpr size_t kRegularWrites = 16;

// Tags are one letter, so their codes order them like numbers.
using Values = std::map<std::string, std::vector<int>>;

struct Query {
  std::string text;
  std::function<bool(const Values&)> holds;
};

class SearchModel {
 public:
  SearchModel(uint64_t seed, bool regular) : random_(seed), regular_(regular) {}

  void Run(int rounds) {
    for (int round = 1; round <= rounds && !testing::Test::HasFailure(); ++round) {
      SCOPED_TRACE(round);
      Change();
      const std::unique_ptr<engine::View> view = node_.NewView();
      ASSERT_EQ(Search().CheckAgainstKeys(*view, view->databases()), Lines());
      for (const resp::Value& index : node_.Read(*view, {"FT._LIST"}).children) {
        const std::map<std::string, Values> documents = ScanAll(*view, index.text);
        for (int i = 0; i < 4; ++i) Compare(*view, index.text, documents);
      }
    }
    EXPECT_EQ(node_.RestartAndCheck(), Lines());
    EXPECT_GT(nonempty_answers_, rounds);
  }

 private:
  int Number() { return static_cast<int>(random_.Uniform(12)) - 3; }
  char Tag() { return static_cast<char>((random_.OneIn(4) ? 'A' : 'a') + random_.Uniform(4)); }
  std::string Key() {
    return fmt::format("{}:{}", "aabc"[random_.Uniform(4)], random_.Uniform(30));
  }

  Command Write() {
    std::string line(
        kKeyWrites[random_.Uniform(regular_ ? kRegularWrites : std::size(kKeyWrites))]);
    const auto replace = [&line](std::string_view word, const auto& make) {
      for (size_t at = 0; (at = line.find(word)) != std::string::npos;) {
        line.replace(at, word.size(), fmt::to_string(make()));
      }
    };
    replace("KEY", [this] { return Key(); });
    replace("TAG", [this] { return Tag(); });
    replace("2NUMBER", [this] { return 20 + Number(); });
    replace("NUMBER", [this] { return Number(); });
    replace("MANY", [] { return "long " + std::string(3000, 'x'); });
    return Split(line);
  }

  Command RareWrite() {
    const std::string_view lines[] = {kCreateOnHashes,     kCreateOnJson,    "FT.DROPINDEX h",
                                      "FT.DROPINDEX j DD", "FT.DROPINDEX j", "FT.DROPINDEX h DD",
                                      "SWAPDB 0 1",        "SWAPDB 1 0",     "FLUSHDB"};
    return Split(lines[random_.Uniform(std::size(lines))]);
  }

  Command RolledBack() {
    std::vector<Command> calls(6);
    for (Command& call : calls) call = random_.OneIn(3) ? RareWrite() : Write();
    return DoomedScript(calls);
  }

  void Change() {
    std::vector<Command> commands;
    if (random_.OneIn(25)) commands.push_back(RareWrite());
    if (random_.OneIn(3)) commands.push_back(Split(kCreateOnHashes));
    if (random_.OneIn(3)) commands.push_back(Split(kCreateOnJson));
    for (int i = 0; i < 10; ++i) commands.push_back(random_.OneIn(30) ? RolledBack() : Write());
    // So small a budget ends the first step of a build or a deletion after a few keys.
    node_.budget_bytes = (2 << 20) + random_.Uniform(30'000);
    node_.Apply(commands);
    node_.Advance(static_cast<int64_t>(random_.Uniform(8)));
    if (random_.OneIn(6)) node_.DeleteExpired();
    if (random_.OneIn(6)) node_.FinishJobs();
    if (random_.OneIn(150)) {
      EXPECT_EQ(node_.RestartAndCheck(), Lines());
    }
  }

  std::optional<Values> ReadKey(const engine::View& view, bool of_json, const std::string& key) {
    const resp::Value whole = node_.Read(view, {of_json ? "JSON.GET" : "HGETALL", key});
    if (whole.IsError() || (whole.text.empty() && whole.children.empty())) return std::nullopt;
    if (Show(whole).find("word") != std::string::npos) return std::nullopt;
    Values values;
    for (const std::string& field : kQueriedFields) {
      const Command read =
          of_json ? Command{"JSON.GET", key, "$." + field} : Command{"HGET", key, field};
      values[field] = {};
      for (const std::string& word : SplitAtAny(node_.Read(view, read).text, "[],\"")) {
        if (word == "null") continue;
        values[field].push_back(field[0] == 'n' ? std::stoi(word) : ToLowerAscii(word[0]));
      }
    }
    return values;
  }

  std::map<std::string, Values> ScanAll(const engine::View& view, const std::string& index) {
    std::map<std::string, Values> documents;
    for (const resp::Value& key : node_.Read(view, {"KEYS", "[ab]:*"}).children) {
      if (auto values = ReadKey(view, index == "j", key.text)) documents[key.text] = *values;
    }
    return documents;
  }

  Query OnField() {
    const std::string& field = kQueriedFields[random_.Uniform(kQueriedFields.size())];
    const auto any = [field](auto test) {
      return [=](const Values& values) { return std::ranges::any_of(values.at(field), test); };
    };
    if (field[0] == 't') {
      const char a = Tag(), b = random_.OneIn(2) ? a : Tag();
      return {fmt::format("@{}:{{{} | {}}}", field, a, b),
              any([=](int tag) { return tag == ToLowerAscii(a) || tag == ToLowerAscii(b); })};
    }
    const int low = Number(), high = random_.OneIn(4) ? low : Number() + 4;
    const bool open = random_.OneIn(3), endless = random_.OneIn(4);
    return {fmt::format("@{}:[{}{} {}]", field, open ? "(" : "", low,
                        endless ? "+inf" : std::to_string(high)),
            any([=](int n) { return (open ? n > low : n >= low) && (endless || n <= high); })};
  }

  Query RandomQuery(int depth) {
    if (random_.OneIn(10)) return {"*", [](const Values&) { return true; }};
    if (depth == 0 || random_.OneIn(3)) return OnField();
    const Query a = RandomQuery(depth - 1), b = RandomQuery(depth - 1);
    if (random_.OneIn(3)) {
      return {fmt::format("(-{})", a.text), [=](const Values& v) { return !a.holds(v); }};
    }
    if (random_.OneIn(2)) {
      return {fmt::format("({} {})", a.text, b.text),
              [=](const Values& v) { return a.holds(v) && b.holds(v); }};
    }
    return {fmt::format("({}|{})", a.text, b.text),
            [=](const Values& v) { return a.holds(v) || b.holds(v); }};
  }

  Lines Page(const engine::View& view, Command command, size_t offset, size_t count, size_t total) {
    command.insert(command.end(), {"LIMIT", std::to_string(offset), std::to_string(count)});
    const resp::Value reply = node_.Read(view, command);
    EXPECT_EQ(reply.text, "");
    Lines keys;
    for (const resp::Value& child : reply.children) keys.push_back(Show(child));
    if (keys.empty()) return keys;
    EXPECT_EQ(keys[0], std::to_string(total));
    return {keys.begin() + 1, keys.end()};
  }

  static void Sort(const std::map<std::string, Values>& documents, const std::string& field,
                   bool by_all_values, bool descending, Lines* keys) {
    const auto first = [&](const std::string& key) {
      std::vector<int> values = documents.at(key).at(field);
      if (!by_all_values) values.resize(1);
      return values;
    };
    const auto missing = std::stable_partition(
        keys->begin(), keys->end(),
        [&](const std::string& key) { return !documents.at(key).at(field).empty(); });
    std::ranges::stable_sort(keys->begin(), missing, {}, first);
    if (descending) std::reverse(keys->begin(), missing);
  }

  void Compare(const engine::View& view, const std::string& index,
               const std::map<std::string, Values>& documents) {
    const Query query = RandomQuery(static_cast<int>(random_.Uniform(4)));
    Lines expected;
    for (const auto& [key, values] : documents) {
      if (query.holds(values)) expected.push_back(key);
    }
    nonempty_answers_ += expected.empty() ? 0 : 1;
    Command command = {"FT.SEARCH", index, query.text, "NOCONTENT"};
    if (random_.OneIn(2)) command.insert(command.end(), {"DIALECT", "2"});
    const bool sorts = random_.OneIn(2);
    if (sorts) {
      const std::string& field = kQueriedFields[random_.Uniform(kQueriedFields.size())];
      const bool descending = random_.OneIn(2);
      command.insert(command.end(), {"SORTBY", field, descending ? "DESC" : "ASC"});
      Sort(documents, field, /*by_all_values=*/index == "h", descending, &expected);
    }
    SCOPED_TRACE(fmt::to_string(fmt::join(command, " ")));
    Lines all = Page(view, command, 0, 1000, expected.size());
    const size_t offset = random_.Uniform(all.size() + 1), count = random_.Uniform(4);
    EXPECT_EQ(Page(view, command, offset, count, expected.size()),
              Lines(all.begin() + offset, all.begin() + std::min(offset + count, all.size())));
    if (!sorts) std::ranges::sort(all);
    EXPECT_EQ(all, expected);
  }

  Random random_;
  const bool regular_;
  Node node_;
  int nonempty_answers_ = 0;
};

int Rounds() { return FromEnvironment("SEARCH_ROUNDS", 100); }

TEST(SearchModelTest, QueriesAgreeWithAFullScan) {
  SearchModel(test::Seed(), /*regular=*/false).Run(Rounds());
}

// The planner has shortcuts for fields that every document has exactly once.
TEST(SearchModelTest, QueriesAgreeWithAFullScanOfRegularDocuments) {
  SearchModel(test::Seed(), /*regular=*/true).Run(Rounds());
}

}  // namespace
}  // namespace metastore::search
