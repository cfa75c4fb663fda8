#include "tests/routes/contents.h"

#include <algorithm>

#include "tests/routes/node.h"

namespace metastore::routes {
namespace {

constexpr int kDatabasesInUse = 3;

class Reader {
 public:
  explicit Reader(const engine::View& view) : view_(view) {
    for (db_ = 0; db_ < kDatabasesInUse; ++db_) {
      for (const resp::Value& key : Ask({"keys", "*"}).children) {
        const std::string type = Ask({"type", key.text}).text;
        keys[std::to_string(db_) + " " + key.text] =
            type + " " + Text({"pexpiretime", key.text}) + " " + ValueOf(type, key.text);
      }
    }
  }

  Contents keys;

 private:
  resp::Value Ask(Words words) { return Parse(Text(std::move(words))); }
  std::string Text(Words words) {
    return RunRead(view_, {db_, 2, {}}, *Call::Of(std::move(words)), &scripting_);
  }
  Words Sorted(Words read) {
    Words words;
    for (const resp::Value& value : Ask(std::move(read)).children) words.push_back(value.text);
    std::ranges::sort(words);
    return words;
  }
  std::string ValueOf(const std::string& type, const std::string& key) {
    if (type == "string") return Text({"strlen", key}) + Text({"getrange", key, "0", "200000"});
    if (type == "list") return Text({"lrange", key, "0", "-1"});
    if (type == "zset") return Text({"zrange", key, "0", "-1", "withscores"});
    if (type == "ReJSON-RL") return Text({"json.get", key});
    if (type == "MBbloom--") return Text({"bf.info", key});
    std::string text;
    if (type == "stream") {
      text = Text({"xrange", key, "-", "+"});
      for (const resp::Value& group : Ask({"xinfo", "groups", key}).children) {
        const std::string& name = group.children[1].text;
        text += name + group.children[7].text + Text({"xpending", key, name});
      }
      return text;
    }
    for (const std::string& element : Sorted({type == "set" ? "smembers" : "hkeys", key})) {
      text += element + ",";
      if (type == "hash" && element.size() < 4) {
        text += Text({"hget", key, element}) + Text({"hpexpiretime", key, "fields", "1", element});
      }
    }
    return text;
  }

  const engine::View& view_;
  commands::Scripting scripting_{server::FindCommandSpec};
  int db_ = 0;
};

}  // namespace

Contents ContentsOf(const engine::View& view) { return Reader(view).keys; }

}  // namespace metastore::routes
