// What the fuzzers of FT commands share: a store in memory with a few hashes and JSON documents.
// Their inputs are a command's arguments, one on each line.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/run/bounded_read.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/system_keys.h"
#include "features/search/derived/follower.h"
#include "features/search/timeless_view.h"
#include "tests/fuzz/fuzzer.h"
#include "tests/support/command_harness.h"
#include "tests/support/reply_parser.h"

namespace metastore::fuzz {

using Arguments = std::vector<std::string_view>;

inline Arguments WithLines(Arguments first, std::string_view input) {
  for (size_t end = 0; end != std::string_view::npos; input.remove_prefix(end + 1)) {
    end = input.find('\n');
    first.push_back(input.substr(0, end));
  }
  return first;
}

class SearchStore {
 public:
  SearchStore() {
    txn_.NextEntry(0);
    txn_.Put(engine::Family::kSystem, engine::kClusterSettingsKey,
             engine::EncodeSettingValues({{"module-rules", "redis-8.8"}}));
    engine::LoadClusterSettings(txn_);
    for (const std::string_view line : {
             R"(HSET a w 'Running the wide world' u 'runs, runs' t a,b c a n 0 g 1,2 v abcd)",
             R"(HSET b w "a \xc3\x89t\xc3\xa9 e\\-mail" t 'a b' c A n -1.5 g '-179 80' v aaaa)",
             R"(HSET c w '' u 'wide world wide words' t ab n 5 v "\x00\x00\x00\x00")",
             R"(HSET d other 1)",
             R"(HSET e w world t '' n inf v abcd)",
             R"(JSON.SET f $ '{"w":["wide world","run"],"t":["a",true],"n":[1,5],"v":[1,2,3,4]}')",
             R"(JSON.SET g $ '{"w":"cats","t":null,"n":2,"g":"1,2","v":[0.5,0,0,-1e30]}')",
         }) {
      Do(line);
    }
  }

  const engine::View& view() const { return view_; }

  resp::Value Run(const Arguments& args) {
    const commands::CommandSpec& spec = *test::FindCommand(args[0]);
    if (std::ssize(args) < -spec.arity) return resp::Value::Error("ERR too few arguments");
    std::string out;
    if (spec.handler.write == nullptr) {
      std::ignore = commands::RunWhole({.kind = commands::Route::kRead, .view = &view_}, spec,
                                       /*db=*/0, args, 2, &out);
    } else {
      txn_.NextEntry(0);
      commands::WriteContext context(txn_, 0);
      resp::Writer writer(&out, 2);
      const Status status = spec.handler.write(context, args, writer);
      if (!status.ok()) commands::WriteError(status, writer);
    }
    std::string_view rest = out;
    resp::Value reply;
    FUZZ_CHECK(resp::ParseValue(&rest, &reply) == resp::ParseResult::kValue && rest.empty());
    return reply;
  }

  void Do(std::string_view line) {
    std::vector<std::string> words;
    FUZZ_CHECK(SplitWords(line, &words));
    FUZZ_CHECK(!Run({words.begin(), words.end()}).IsError());
  }

 private:
  test::MemoryTxn txn_{0};
  const search::TimelessView view_{txn_};  // unlike the Txn, it admits queries of text and vectors
};

// Two equal indexes of the hashes. Only one has derived state, and their replies must not differ.
class TwinIndexes {
 public:
  TwinIndexes() {
    const std::string schema =
        " SCHEMA t TAG c TAG CASESENSITIVE n NUMERIC w TEXT WEIGHT 2 SORTABLE INDEXEMPTY "
        "u TEXT NOSTEM INDEXMISSING g GEO v VECTOR FLAT 6 TYPE INT8 DIM 4 DISTANCE_METRIC COSINE";
    store_.Do("FT.CREATE derived" + schema);
    while (follower_.Advance(store_.view(), 0)) continue;
    FUZZ_CHECK(follower_.totals().added > 0);
    store_.Do("FT.CREATE plain" + schema);
    store_.Do(
        "FT.CREATE json ON JSON SCHEMA $.t AS t TAG $.n AS n NUMERIC $.w AS w TEXT $.g AS g GEO "
        "$.v AS v VECTOR HNSW 6 TYPE BFLOAT16 DIM 4 DISTANCE_METRIC IP");
  }

  const engine::View& view() const { return store_.view(); }

  // The input begins with the query.
  resp::Value Ask(std::string_view command, std::string_view input) {
    Arguments args = WithLines({command, "json"}, input);
    store_.Run(args);
    args[1] = "plain";
    resp::Value reply = store_.Run(args);
    args[1] = "derived";
    FUZZ_CHECK(store_.Run(args) == reply);
    return reply;
  }

 private:
  SearchStore store_;
  search::Follower follower_{{.directory = "", .max_bytes = 1 << 20, .min_documents = 1}};
};

}  // namespace metastore::fuzz
