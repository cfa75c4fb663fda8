// Random writes, and queries of words, vectors, points and groups. Each answer is compared with a
// full scan (oracle.h), while the derived state is missing, behind, complete, restored or too
// large. SEEDS=n runs n seeds from TEST_SEED on, and SEARCH_ROUNDS makes each longer.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <optional>
#include <set>

#include "base/parse.h"
#include "features/search/derived/follower.h"
#include "features/search/search.h"
#include "tests/features/search/oracle.h"
#include "tests/support/seed.h"

namespace metastore::search {
namespace {

enum class Derived : uint8_t { kAbsent, kLagging, kCaughtUp, kRestarted, kShortOfMemory };

// The index also has the field "bad", whose value is never valid.
const Lines kFields = {"title", "body", "raw", "t", "ts", "n", "g", "v"};

// A View, and what ordinary commands read from it.
struct Moment {
  std::unique_ptr<engine::View> view;
  bool is_altered = false;
  // Scores may count expired documents, and miss those that a build has not reached.
  bool has_exact_scores = false;
  oracle::Documents documents = {};
};

struct Hit {
  bool operator==(const Hit&) const = default;

  std::string key;
  double score = 0;
  std::string distance = {};
};

void Append(Command* command, const Command& words) {
  command->insert(command->end(), words.begin(), words.end());
}

Lines KeysOf(const std::vector<Hit>& hits) {
  Lines keys;
  for (const Hit& hit : hits) keys.push_back(hit.key);
  return keys;
}

// By value and then key. Those without a value follow, by ascending key.
template <class ValueOf>
void SortKeys(bool descending, ValueOf value_of, Lines* keys) {
  std::ranges::sort(*keys);
  const auto missing =
      std::stable_partition(keys->begin(), keys->end(),
                            [&](const std::string& key) { return value_of(key).has_value(); });
  std::ranges::stable_sort(keys->begin(), missing, {}, value_of);
  if (descending) std::reverse(keys->begin(), missing);
}

class ContentModel {
 public:
  ContentModel(uint64_t seed, Derived derived, bool of_json)
      : random_(seed * 16 + static_cast<uint64_t>(derived) * 2 + (of_json ? 1 : 0)),
        derived_(derived),
        of_json_(of_json),
        space_{Choose({"FLOAT32", "FLOAT64", "BFLOAT16", "INT8"}), Choose({"L2", "IP", "COSINE"})} {
  }

  void Run(int rounds) {
    node_.Configure({{"module-rules", "redis-8.8"}});
    node_.Apply(Writes(300));
    StartFollower();
    for (int round = 1; round <= rounds && !testing::Test::HasFailure(); ++round) {
      SCOPED_TRACE(fmt::format("round {} with {} {}", round, space_.type, space_.metric));
      Change();
      Restart();
      Observe();
      Follow();
      for (int i = 0; i < 10 && !moments_.empty() && !testing::Test::HasFailure(); ++i) {
        Compare(moments_[i < 7 ? 0 : random_.Uniform(moments_.size())]);
      }
    }
    moments_.clear();
    EXPECT_EQ(node_.RestartAndCheck(), Lines());
    EXPECT_GT(nonempty_answers_, 3 * rounds);
    EXPECT_GT(exact_scores_, 0);
    EXPECT_EQ(answers_with_slots_ > 0, derived_ != Derived::kAbsent);
  }

 private:
  std::string Choose(const Lines& choices) { return choices[random_.Uniform(choices.size())]; }
  std::string Key() {
    const char prefix = random_.OneIn(10) ? 'b' : 'a';
    return fmt::format("{}:{}", prefix, random_.Uniform(160));
  }

  Command Declare(const std::string& start, const Lines& fields) const {
    std::string line = start;
    for (const std::string& field : fields) {
      line += of_json_ ? fmt::format(" $.{} AS {}", Split(field)[0], field) : " " + field;
    }
    return Split(line);
  }
  Command Create() const {
    const std::string vector =
        fmt::format("VECTOR FLAT 6 TYPE {} DIM 3 DISTANCE_METRIC {}", space_.type, space_.metric);
    return Declare(fmt::format("FT.CREATE i ON {} PREFIX 1 a: SCHEMA", of_json_ ? "JSON" : "HASH"),
                   {"title TEXT WEIGHT 2 SORTABLE", "body TEXT", "t TAG SORTABLE", "ts TAG",
                    "n NUMERIC", "v " + vector, "bad " + vector});
  }

  std::string Value(const std::string& field) {
    if (field == "n") return std::to_string(random_.Uniform(20));
    if (field == "v") {
      const oracle::Vector vector = oracle::RandomVector(random_);
      return of_json_ ? fmt::format("[{}]", fmt::join(vector, ",")) : space_.Encode(vector);
    }
    const bool has_several = field == "ts" || (of_json_ && (field == "body" || field == "g"));
    Lines values(has_several ? 1 + random_.Uniform(3) : 1);
    for (std::string& value : values) {
      value = field == "g" ? fmt::to_string(fmt::join(oracle::RandomPoint(random_), ","))
              : field == "t" || field == "ts" ? oracle::RandomTag(random_)
                                              : oracle::RandomText(random_);
      if (of_json_) value = '"' + value + '"';
    }
    const std::string joined = fmt::to_string(fmt::join(values, ","));
    return of_json_ && has_several ? "[" + joined + "]" : joined;
  }

  Command WriteFields(const std::string& key) {
    Command command = {"HSET", key};
    Lines members;
    for (const std::string& field : kFields) {
      if (field != "t" && random_.OneIn(8)) continue;
      Append(&command, {field, Value(field)});
      members.push_back(fmt::format("\"{}\":{}", field, command.back()));
    }
    if (!of_json_) return command;
    return {"JSON.SET", key, "$", fmt::format("{{{}}}", fmt::join(members, ","))};
  }

  Command Write() {
    const std::string key = Key(), field = Choose(kFields);
    const std::string ms = std::to_string(1 + random_.Uniform(30));
    const auto set = [&](const std::string& name, const std::string& value) {
      return of_json_ ? Command{"JSON.SET", key, "$." + name, value}
                      : Command{"HSET", key, name, value};
    };
    const auto erase = [&](const std::string& name) {
      return of_json_ ? Command{"JSON.DEL", key, "$." + name} : Command{"HDEL", key, name};
    };
    switch (random_.Uniform(24)) {
      case 0:
        return {"DEL", key};
      case 1:
        return {"RENAME", key, Key()};
      case 2:
        return {"COPY", key, Key(), "REPLACE"};
      case 3:
        return {"PEXPIRE", key, ms};
      case 4:
        return random_.OneIn(4) ? Command{"SET", key, "string", "PX", ms} : Command{"PERSIST", key};
      case 5:
      case 6:
        if (of_json_)
          return {"JSON.ARRAPPEND", key, "$.body", '"' + oracle::RandomText(random_) + '"'};
        return {"HPEXPIRE", key, ms, "FIELDS", "2", field, Choose(kFields)};
      case 7:
        return erase(field);
      case 8:
        return random_.OneIn(3) ? set("bad", "[100]") : erase("bad");
      case 9:
      case 10:
      case 11:
        return set(field, Value(field));
      default:
        return WriteFields(key);
    }
  }

  std::vector<Command> Writes(size_t count) {
    std::vector<Command> commands(count);
    for (Command& command : commands) command = Write();
    return commands;
  }

  Command Alter() const { return Declare("FT.ALTER i SCHEMA ADD", {"raw TEXT NOSTEM", "g GEO"}); }

  // It ends with an error that undoes its writes.
  Command RolledBack() {
    std::vector<Command> calls = Writes(5);
    calls.insert(calls.begin() + 2,
                 random_.OneIn(2) ? Alter() : Split(Choose({"FT.DROPINDEX i", "FLUSHDB"})));
    return DoomedScript(calls);
  }

  void Change() {
    std::vector<Command> commands = Writes(random_.OneIn(8) ? 120 : 12);
    if (random_.OneIn(3)) commands[random_.Uniform(commands.size())] = RolledBack();
    if (random_.OneIn(30)) commands.push_back(Split("FT.DROPINDEX i"));
    if (random_.OneIn(40)) commands.insert(commands.end(), 2, Split("SWAPDB 0 1"));
    if (random_.OneIn(20)) {
      for (int i = 0; i < 70; ++i) commands.push_back({"PEXPIRE", Key(), "1"});
    }
    commands.push_back(Create());
    if (random_.OneIn(10)) commands.push_back(Alter());
    // So small a budget ends the first step of a build after a few keys.
    node_.budget_bytes = (2 << 20) + random_.Uniform(30'000);
    node_.Apply(commands);
    node_.Advance(static_cast<int64_t>(random_.Uniform(8)));
    if (random_.OneIn(2)) node_.DeleteExpired();
    if (random_.OneIn(3)) node_.FinishJobs();
  }

  void StartFollower() {
    follower_.reset();
    if (derived_ == Derived::kAbsent) return;
    // The first chunks of the arrays take 112 KB, which leaves room for some of the words.
    const uint64_t max_bytes =
        derived_ == Derived::kShortOfMemory ? 116'400 + random_.Uniform(6000) : 64 << 20;
    follower_.emplace(Follower::Options{checkpoints_.path(), max_bytes, /*min_documents=*/4,
                                        /*min_dead_slots=*/8});
  }

  void Restart() {
    if (random_.OneIn(40)) node_.Install(node_.SaveState());
    const bool restarts_often = derived_ == Derived::kRestarted;
    if (restarts_often && !backup_) backup_ = node_.SaveState();
    if (restarts_often && random_.OneIn(2)) CHECK_OK(follower_->Save(now_ms_, /*all=*/true));
    if (!random_.OneIn(restarts_often ? 4 : 40)) return;
    moments_.clear();
    if (backup_ && random_.OneIn(3)) {
      // The checkpoints are then of a history that does not happen again.
      node_.Install(*std::exchange(backup_, std::nullopt));
    } else if (!restarts_often || random_.OneIn(4)) {
      EXPECT_EQ(node_.RestartAndCheck(), Lines());
    }
    StartFollower();
  }

  void Follow() {
    now_ms_ +=
        static_cast<int64_t>(random_.Uniform(derived_ == Derived::kRestarted ? 20'000 : 500));
    if (!follower_ || moments_.empty()) return;
    if (derived_ == Derived::kLagging) {
      if (random_.OneIn(3)) follower_->Advance(*moments_.back().view, now_ms_);
      return;
    }
    for (int steps = 0; follower_->Advance(*moments_.front().view, now_ms_); ++steps) {
      ASSERT_LT(steps, 100) << "the follower never comes to rest";
    }
    if (derived_ == Derived::kCaughtUp) {
      EXPECT_EQ(follower_->totals().lag, 0U);
    }
  }

  // By field. None if the index cannot have the key.
  static std::optional<std::map<std::string, Lines>> ValuesIn(const resp::Value& whole) {
    if (whole.IsError() || (whole.text.empty() && whole.children.empty())) return std::nullopt;
    std::map<std::string, Lines> values;
    for (size_t i = 0; i < whole.children.size(); i += 2) {
      const std::string &field = whole.children[i].text, &value = whole.children[i + 1].text;
      values[field] = field == "ts" ? SplitAtAny(value, ",") : Lines{value};
    }
    // No string has a quote in it, so every other piece is a name or a string.
    const Lines pieces = SplitAtAny(whole.text, "\"");
    Lines* field = nullptr;
    for (size_t i = 1; i < pieces.size(); i += 2) {
      if (pieces[i + 1].starts_with(':')) {
        field = &(values[pieces[i]] = SplitAtAny(pieces[i + 1], ":[],}"));
      } else if (field != nullptr) {
        field->push_back(pieces[i]);
      }
    }
    return values.contains("bad") ? std::nullopt : std::optional(values);
  }

  oracle::Document DocumentOf(std::map<std::string, Lines> values, bool is_altered) const {
    oracle::Document document;
    if (!is_altered) values["raw"] = values["g"] = {};
    for (size_t field = 0; field < oracle::kTextFields.size(); ++field) {
      for (const std::string& text : values[oracle::kTextFields[field]]) {
        document.AddText(field, text);
      }
    }
    for (const std::string& tag : values["t"]) document.t = tag;
    document.ts = values["ts"];
    for (const std::string& number : values["n"]) document.n = std::stoi(number);
    for (const std::string& point : values["g"]) {
      document.g.push_back({std::stoi(point), std::stoi(point.substr(point.find(',') + 1))});
    }
    if (const Lines& v = values["v"]; !v.empty()) {
      document.v = of_json_ ? oracle::Vector{std::stoi(v[0]), std::stoi(v[1]), std::stoi(v[2])}
                            : space_.Decode(v[0]);
    }
    return document;
  }

  // The older Views stay, because a query may begin before the follower's last step.
  void Observe() {
    Moment moment{node_.NewView()};
    const engine::View& view = *moment.view;
    ASSERT_EQ(Search().CheckAgainstKeys(view, view.databases()), Lines());
    const std::optional<Index> index = FindIndex(view, "i");
    if (!index) return;
    moment.is_altered = index->definition.FindField("raw").has_value();
    moment.has_exact_scores =
        !BuildCursor(view, *index) && IndexTrees(view, *index).CountDue(view.now_ms()) == 0;
    for (const resp::Value& key : node_.Read(view, {"KEYS", "a:*"}).children) {
      const resp::Value whole = node_.Read(view, {of_json_ ? "JSON.GET" : "HGETALL", key.text});
      const auto [known, is_new] = parsed_.try_emplace({Show(whole), moment.is_altered});
      if (auto values = is_new ? ValuesIn(whole) : std::nullopt) {
        known->second = DocumentOf(std::move(*values), moment.is_altered);
      }
      if (known->second) moment.documents[key.text] = *known->second;
    }
    moments_.push_front(std::move(moment));
    if (moments_.size() > 4) moments_.pop_back();
  }

  void Compare(const Moment& moment) {
    oracle::QueryMaker maker(&random_, space_, moment.is_altered);
    oracle::Query query = maker.Make();
    Lines keys;
    for (const auto& [key, document] : moment.documents) {
      if (query.holds(document)) keys.push_back(key);
    }
    distances_.clear();
    const bool has_knn = random_.OneIn(3);
    if (has_knn) {
      const oracle::Vector centre = oracle::RandomVector(random_);
      const size_t k = random_.Uniform(random_.OneIn(5) ? 200 : 12);
      query.text +=
          fmt::format("=>[KNN {} @v {} AS d]", k, maker.AddParameter(space_.Encode(centre)));
      std::erase_if(keys, [&](const std::string& key) { return !moment.documents.at(key).v; });
      for (const std::string& key : keys) {
        distances_[key] = space_.Distance(centre, *moment.documents.at(key).v);
      }
      Sort(moment, "d", /*descending=*/false, &keys);
      keys.resize(std::min(keys.size(), k));
    }
    nonempty_answers_ += keys.empty() ? 0 : 1;
    const auto snapshot = FindSnapshot(*FindIndex(*moment.view, "i"));
    answers_with_slots_ += snapshot->live.count > 0 ? 1 : 0;
    Command command = {"FT.SEARCH", "i", query.text};
    Append(&command, maker.Options());
    SCOPED_TRACE(fmt::format("{} slots, {} rounds ago: {}", snapshot->live.count,
                             moment.view == moments_.front().view ? "no" : "some",
                             testing::PrintToString(command)));
    if (random_.OneIn(5)) {
      CompareRows(moment, command, has_knn);
      return CompareGroups(moment, command, keys);
    }
    CompareSearch(moment, command, query, has_knn, keys);
  }

  void Sort(const Moment& moment, const std::string& field, bool descending, Lines* keys) const {
    const auto value_of = [&](const std::string& key) {
      const oracle::Document& document = moment.documents.at(key);
      std::optional<std::pair<double, std::string>> value;
      if (field == "d") value = {distances_.at(key), ""};
      if (field == "n" && document.n) value = {*document.n, ""};
      if (field == "t" && document.t) value = {0, *document.t};
      for (size_t i = 0; i < 2; ++i) {
        const std::optional<std::string>& text = document.first_texts[i];
        if (field == oracle::kTextFields[i] && text) value = {0, *text};
      }
      return value;
    };
    SortKeys(descending, value_of, keys);
  }

  std::vector<Hit> Page(const Moment& moment, Command command, size_t offset, size_t count,
                        size_t total) {
    const bool needs_total = count == 0 || !random_.OneIn(3),
               has_scores = command.back() == "WITHSCORES";
    Append(&command, {"LIMIT", std::to_string(offset), std::to_string(count), "RETURN", "1", "d"});
    if (!needs_total) command.emplace_back("WITHOUTCOUNT");
    const resp::Value reply = node_.Read(*moment.view, command);
    EXPECT_EQ(reply.text, "");
    if (reply.children.empty()) return {};
    std::vector<Hit> hits;
    for (size_t i = 1; i < reply.children.size(); i += has_scores ? 3 : 2) {
      const resp::Value& fields = reply.children[i + (has_scores ? 2 : 1)];
      hits.push_back({reply.children[i].text,
                      has_scores ? std::stod(reply.children[i + 1].text) : 0,
                      fields.children.empty() ? "" : fields.children[1].text});
    }
    const auto reported = static_cast<size_t>(reply.children[0].integer);
    EXPECT_LE(reported, total);
    EXPECT_GE(reported, needs_total ? total : std::min(total, offset + count));
    return hits;
  }

  void CompareSearch(const Moment& moment, Command command, const oracle::Query& query,
                     bool has_knn, Lines keys) {
    const bool sorts = random_.OneIn(2), has_scores = !random_.OneIn(3);
    if (sorts) {
      const std::string field = Choose({"n", "t", "title", "body", has_knn ? "d" : "n"});
      Append(&command, {"SORTBY", field, Choose({"ASC", "DESC"})});
      Sort(moment, field, command.back() == "DESC", &keys);
    }
    if (has_scores) command.emplace_back("WITHSCORES");
    SCOPED_TRACE(fmt::to_string(fmt::join(command.end() - 4, command.end(), " ")));
    const std::vector<Hit> all = Page(moment, command, 0, 1000, keys.size());
    Lines found = KeysOf(all);
    if (!sorts && !has_knn) {
      EXPECT_TRUE(std::ranges::is_sorted(all, std::greater(), &Hit::score));
      std::ranges::sort(found);
    }
    ASSERT_EQ(found, keys);

    const size_t offset = random_.Uniform(all.size() + 1) / (1 + random_.Uniform(4));
    const size_t count = random_.Uniform(5), end = std::min(offset + count, all.size());
    const Lines ordered = KeysOf(all);
    EXPECT_EQ(KeysOf(Page(moment, command, offset, count, keys.size())),
              Lines(ordered.begin() + offset, ordered.begin() + end))
        << "LIMIT " << offset << " " << count;

    const bool checks_scores = has_scores && moment.has_exact_scores && !query.terms.empty();
    std::map<std::string, double> scores;
    if (checks_scores) scores = oracle::Scores(query.terms, moment.documents);
    exact_scores_ += checks_scores ? 1 : 0;
    for (const Hit& hit : all) {
      ASSERT_EQ(hit.distance.empty(), !has_knn);
      if (has_knn) {
        ASSERT_NEAR(std::stod(hit.distance), distances_.at(hit.key), 1e-9);
      }
      ASSERT_NEAR(checks_scores ? hit.score : 0, scores[hit.key], 1e-9) << hit.key;
    }
  }

  // Dialect 1 reads a query in another way, and the others do not.
  uint64_t ChooseDialect(Command* command) {
    const auto option = std::ranges::find(*command, "DIALECT");
    if (option == command->end() || option[1] == "1") return 1;
    option[1] = Choose({"2", "3", "4"});
    return std::stoul(option[1]);
  }

  // FT.AGGREGATE must sort, filter and count as FT.SEARCH does.
  void CompareRows(const Moment& moment, Command search, bool has_knn) {
    ChooseDialect(&search);
    Command aggregate = search;
    aggregate[0] = "FT.AGGREGATE";
    if (const std::string least = std::to_string(random_.Uniform(20));
        !has_knn && random_.OneIn(2)) {
      Append(&search, {"FILTER", "n", least, "+inf"});
      Append(&aggregate, {"FILTER", "@n >= " + least});
    }
    const std::string field = Choose({"n", "t", "ts", "title", "body", has_knn ? "d" : "n"});
    const std::string order = Choose({"ASC", "DESC"});
    const Command page = {"LIMIT", std::to_string(random_.Uniform(4)), Choose({"0", "3", "1000"})};
    Append(&search, {"SORTBY", field, order, "NOCONTENT"});
    Append(&aggregate, {"WITHCOUNT", "LOAD", "1", "__key", "SORTBY", "2", "@" + field, order});
    Append(&search, page);
    Append(&aggregate, page);
    resp::Value rows = node_.Read(*moment.view, aggregate);
    for (resp::Value& row : rows.children) {
      const auto name = std::ranges::find(row.children, "__key", &resp::Value::text);
      if (name != row.children.end()) row = resp::Value(name[1]);
    }
    EXPECT_EQ(Show(rows), Show(node_.Read(*moment.view, search)))
        << testing::PrintToString(aggregate);
  }

  void CompareGroups(const Moment& moment, Command command, const Lines& keys) {
    const bool has_arrays = ChooseDialect(&command) >= 3 && of_json_;
    const int least = static_cast<int>(random_.Uniform(10));
    command[0] = "FT.AGGREGATE";
    Append(
        &command,
        Split(fmt::format(
            "FILTER '@n >= {}' APPLY '1 + @n * 2' AS m GROUPBY 1 @t REDUCE COUNT 0 AS count "
            "REDUCE SUM 1 @m AS sum REDUCE MIN 1 @n AS min REDUCE MAX 1 n AS max REDUCE AVG 1 @n "
            "AS avg "
            "REDUCE COUNT_DISTINCT 1 @n AS distinct REDUCE TOLIST 1 @__key AS keys SORTBY 2 @t ASC",
            least)));
    std::map<std::string, std::multimap<int, std::string>> groups;
    for (const std::string& key : keys) {
      const oracle::Document& document = moment.documents.at(key);
      // No tag sorts after "~", which stands for a missing one.
      if (document.n && *document.n >= least)
        groups[document.t.value_or("~")].emplace(*document.n, key);
    }
    std::string expected = "[" + std::to_string(groups.size());
    for (const auto& [tag, members] : groups) {
      std::set<int> distinct;
      std::set<std::string> listed;
      int sum = 0;
      for (const auto& [n, key] : members) {
        distinct.insert(n);
        listed.insert(key);
        sum += n;
      }
      const auto count = static_cast<int>(members.size());
      expected += fmt::format(" [t {} count {} sum {} min {} max {} avg {} distinct {} keys [{}]]",
                              tag == "~"   ? "nil"
                              : has_arrays ? "[\"" + tag + "\"]"
                                           : tag,
                              count, count + 2 * sum, *distinct.begin(), *distinct.rbegin(),
                              1.0 * sum / count, distinct.size(), fmt::join(listed, " "));
    }
    EXPECT_EQ(Show(node_.Read(*moment.view, command)), expected + "]");
  }

  Random random_;
  const Derived derived_;
  const bool of_json_;
  const oracle::Space space_;
  Node node_;
  const engine::ScratchDirectory checkpoints_;
  std::optional<Follower> follower_;
  int64_t now_ms_ = 0;  // the follower's clock
  std::optional<Node::SavedState> backup_;
  std::deque<Moment> moments_;               // the newest first
  std::map<std::string, double> distances_;  // of the current KNN query
  // By the reply and Moment::is_altered, since most keys stay the same for many rounds.
  std::map<std::pair<std::string, bool>, std::optional<oracle::Document>> parsed_;
  int nonempty_answers_ = 0;
  int exact_scores_ = 0;
  int answers_with_slots_ = 0;
};

void RunModel(Derived derived) {
  const uint64_t first = test::Seed(), end = first + FromEnvironment("SEEDS", 1);
  for (uint64_t seed = first; seed < end && !testing::Test::HasFailure(); ++seed) {
    const bool of_json = (seed + static_cast<uint64_t>(derived)) % 2 == 0;
    SCOPED_TRACE(fmt::format("TEST_SEED={} on {}", seed, of_json ? "JSON" : "hashes"));
    ContentModel(seed, derived, of_json).Run(FromEnvironment("SEARCH_ROUNDS", 30));
  }
}

TEST(ContentModelTest, QueriesAgreeWithAFullScanWithoutDerivedState) { RunModel(Derived::kAbsent); }
TEST(ContentModelTest, QueriesAgreeWithAFullScanWhileTheFollowerLags) {
  RunModel(Derived::kLagging);
}
TEST(ContentModelTest, QueriesAgreeWithAFullScanOnceItHasCaughtUp) { RunModel(Derived::kCaughtUp); }
TEST(ContentModelTest, QueriesAgreeWithAFullScanAfterRestartsAndRestores) {
  RunModel(Derived::kRestarted);
}
TEST(ContentModelTest, QueriesAgreeWithAFullScanInLittleMemory) {
  RunModel(Derived::kShortOfMemory);
}

}  // namespace
}  // namespace metastore::search
