#include "tests/support/module_load.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "tests/support/resp_text.h"

namespace metastore::replica {
namespace {

using Words = CollectionLoad::Words;
using Replies = CollectionLoad::Replies;

constexpr uint64_t kKeys = 16;
constexpr uint64_t kNumbers = 10;
// Such a document is paged, and a build needs more than one step for eight of them.
constexpr uint64_t kManyTags = 900;

std::string KeyName(uint64_t number) { return fmt::format("doc:{}", number); }
std::string Key(Random& random) { return KeyName(random.Uniform(kKeys)); }
std::string Number(Random& random) { return std::to_string(random.Uniform(kNumbers)); }

std::string Document(Random& random, uint64_t tag_count) {
  std::string tags = R"("all")";
  for (uint64_t i = 0; i < tag_count; ++i) tags += fmt::format(R"(,"tag-{:06}")", i);
  return fmt::format(R"({{"n":{0},"v":[{0},1],"tags":[{1}],"text":"","more":{{}}}})",
                     Number(random), tags);
}

Words ChangeDocument(Random& random, uint64_t most_tags) {
  const std::string key = Key(random);
  const std::string number = Number(random);
  const std::string document = Document(random, random.OneIn(8) ? most_tags : 2);
  const std::string text = '"' + std::string(random.OneIn(3) ? 9000 : 3, 'x') + '"';
  const std::vector<Words> choices = {
      {"JSON.SET", key, "$", document},
      {"JSON.SET", key, "$", document, "NX"},
      {"JSON.MSET", key, "$", document, Key(random), "$.n", number},
      {"JSON.SET", key, "$.more.m" + number, text},
      {"JSON.MERGE", key, "$", fmt::format(R"({{"n":{},"more":{{"m1":null}}}})", number)},
      {"JSON.NUMINCRBY", key, "$.n", random.OneIn(2) ? "1" : "-1"},
      {"JSON.NUMINCRBY", key, "$.v[1]", "1"},
      {"JSON.STRAPPEND", key, "$..text", text},
      {"JSON.ARRINSERT", key, "$.tags", "1", R"("inserted")"},
      {"JSON.ARRPOP", key, "$.tags", "1"},
      {"JSON.DEL", key, R"($.tags[?(@ =~ "7$")])"},
      {"JSON.ARRTRIM", key, "$.tags", "0", std::to_string(random.Uniform(kManyTags))},
      {"JSON.DEL", key, "$.tags[1:9:2]"},
      {"JSON.CLEAR", key, "$.more"},
  };
  return choices[random.Uniform(choices.size())];
}

Words ChangeKey(Random& random) {
  const std::string key = Key(random);
  const std::string lifetime = std::to_string(1 + random.Uniform(CollectionLoad::kMaxNearMs));
  const std::string number = std::to_string(random.Uniform(2));
  const std::vector<Words> choices = {
      {"DEL", key},
      {"PEXPIRE", key, lifetime},
      {"RENAME", key, Key(random)},
      {"COPY", key, Key(random), "REPLACE"},
      {"COPY", key, Key(random), "DB", "0", "REPLACE"},
      {"MOVE", key, "1"},
      {"HSET", key, "n", Number(random), "tags", "all," + Number(random)},
      {"HPEXPIRE", key, lifetime, "FIELDS", "1", "n"},
      {"BF.INSERT", key, "CAPACITY", random.OneIn(2) ? "2" : "50000", "ITEMS", Number(random),
       lifetime, key},
      // A filter that lists its bits, and a string that state machine 11 moves when it is renewed.
      {"BF.INSERT", "listed:" + number, "CAPACITY", "300000000", "ITEMS", lifetime, key},
      {"PEXPIRE", "listed:" + number, lifetime},
      {"EVAL",
       "redis.call('SET', KEYS[1], string.rep('s', 600), 'EX', 1000) "
       "redis.call('EXPIRE', KEYS[1], 2000)",
       "1", key},
      {"EVAL", "redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE') while true do end", "2", key,
       Key(random)},
  };
  return choices[random.Uniform(choices.size())];
}

std::vector<Words> ChangeIndexes(Random& random, uint64_t most_tags) {
  std::vector<Words> commands;
  if (random.OneIn(2)) {
    commands.push_back({"FT.DROPINDEX", "documents"});
    for (uint64_t i = 0, count = random.OneIn(4) ? kKeys / 2 : 0; i < count; ++i) {
      commands.push_back({"DEL", KeyName(i)});
      commands.push_back({"JSON.SET", KeyName(i), "$", Document(random, most_tags)});
    }
  }
  if (random.OneIn(4)) commands.push_back({"FT.DROPINDEX", "hashes", "DD"});
  commands.push_back({"FT.CREATE", "documents", "ON", "JSON", "PREFIX", "1", "doc:", "SCHEMA",
                      "$.n", "AS", "n", "NUMERIC", "$.tags[*]", "AS", "tag", "TAG"});
  // Before kTemporaryIndexes this is refused, and the next command creates the index.
  commands.push_back({"FT.CREATE", "hashes", "TEMPORARY", "60", "PREFIX", "1", "doc:", "SCHEMA",
                      "n", "NUMERIC", "tags", "TAG"});
  commands.push_back(
      {"FT.CREATE", "hashes", "PREFIX", "1", "doc:", "SCHEMA", "n", "NUMERIC", "tags", "TAG"});
  // Before kFullSearch these are refused.
  commands.push_back({"FT.ALTER", "documents", "SCHEMA", "ADD", "$.tags[0]",       "AS",   "word",
                      "TEXT",     "$.v",       "AS",     "v",   "VECTOR",          "FLAT", "6",
                      "TYPE",     "INT8",      "DIM",    "2",   "DISTANCE_METRIC", "L2"});
  commands.push_back({"FT.ALIASUPDATE", "alias", random.OneIn(2) ? "documents" : "hashes"});
  return commands;
}

}  // namespace

ModuleLoad::Operation ModuleLoad::Next(Random& random, bool long_builds) {
  const uint64_t most_tags = long_builds ? kManyTags : 10;
  if (random.OneIn(4)) return Query(random);
  if (random.OneIn(4)) return OnFilter(random);
  Operation operation;
  operation.done = [](BatchOutcome, const Replies&) {};
  if (random.OneIn(10)) {
    operation.commands = ChangeIndexes(random, most_tags);
    return operation;
  }
  operation.db = random.OneIn(5) ? 1 : 0;
  for (uint64_t count = 1 + random.Uniform(3); count > 0; --count) {
    operation.commands.push_back(random.OneIn(3) ? ChangeKey(random)
                                                 : ChangeDocument(random, most_tags));
  }
  return operation;
}

ModuleLoad::Operation ModuleLoad::Query(Random& random) {
  const auto least = static_cast<int>(random.Uniform(kNumbers));
  const std::string query = fmt::format("(-@tag:{{none}}) @n:[{} +inf]", least);
  Operation operation;
  operation.reads = true;
  operation.commands = {{"FT.SEARCH", "documents", query, "NOCONTENT", "LIMIT", "0", "100"}};
  for (uint64_t i = 0; i < kKeys; ++i) operation.commands.push_back({"JSON.GET", KeyName(i), ".n"});
  operation.done = [this, least](BatchOutcome outcome, const Replies& replies) {
    if (outcome != BatchOutcome::kApplied) return;
    const resp::Value& answer = replies[0];
    if (answer.IsError() && answer.text.ends_with("no such index")) return;
    std::multiset<std::string> expected, found;
    for (uint64_t i = 0; i < kKeys; ++i) {
      const resp::Value& number = replies[i + 1];
      if (number.type == resp::Type::kBulk && std::stoi(number.text) >= least) {
        expected.insert(KeyName(i));
      }
    }
    for (size_t i = 1; i < answer.children.size(); ++i) found.insert(answer.children[i].text);
    matches_ += found.size();
    if (answer.IsError() || found != expected ||
        std::cmp_not_equal(answer.children[0].integer, found.size())) {
      failure_ = fmt::format("{} documents match, but the query gave {}", expected.size(),
                             resp::ToString(answer));
    }
  };
  return operation;
}

ModuleLoad::Operation ModuleLoad::OnFilter(Random& random) {
  Operation operation;
  operation.reads = !items_.empty() && random.OneIn(2);
  if (operation.reads) {
    const std::string& old_item = items_[random.Uniform(items_.size())];
    operation.commands = {{"BF.MEXISTS", "filter", items_.back(), old_item}};
    operation.done = [this](BatchOutcome outcome, const Replies& replies) {
      if (outcome != BatchOutcome::kApplied) return;
      const std::vector<resp::Value>& present = replies[0].children;
      if (present.size() != 2 || present[0].integer != 1 || present[1].integer != 1) {
        failure_ = "a filter lacks an acknowledged item: " + resp::ToString(replies[0]);
      }
    };
    return operation;
  }
  // The filter starts packed, and is paged from its second layer on.
  const std::string item = std::to_string(next_item_++);
  operation.commands = {
      {"BF.INSERT", "filter", "CAPACITY", "4", "EXPANSION", "2000", "ITEMS", item}};
  operation.done = [this, item](BatchOutcome outcome, const Replies& replies) {
    if (outcome == BatchOutcome::kApplied && !replies[0].IsError()) items_.push_back(item);
  };
  return operation;
}

}  // namespace metastore::replica
