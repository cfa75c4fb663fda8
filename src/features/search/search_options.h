// The arguments of FT.SEARCH, and those that FT.AGGREGATE shares.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"
#include "features/json/path.h"
#include "features/search/arguments.h"
#include "features/search/query_parser.h"
#include "features/search/searcher.h"

namespace metastore::search {

inline constexpr uint64_t kMaxResults = 1'000'000;
inline constexpr uint64_t kMaxReturnedValues = 20'000'000;  // results times fields of RETURN
inline constexpr size_t kMaxReturnArguments = 1024;
inline constexpr size_t kMaxParameterArguments = 2048;
inline constexpr size_t kMaxFilters = 128;

struct Returned {
  // `identifier` may also be the name of an indexed field.
  static Result<Returned> Of(const Definition& definition, std::string_view name,
                             std::string_view identifier);

  std::string name;                     // in the reply
  std::string identifier;               // a hash field, or the text of the path
  std::optional<json::Path> path = {};  // in an index of JSON documents
  std::optional<size_t> probe = {};     // if it is a distance
};

// The options that decide how the query is read.
struct CommonOptions {
  // False if the next argument is none of them.
  Result<bool> Take(Arguments& args);
  Result<Query> Parse(std::string_view text, const Definition& definition) const;

  QueryOptions query;
  bool has_dialect = false;
  bool limits_slop = false;
  std::optional<std::string_view> language = {};
  std::string_view scorer = "BM25STD";
};

struct SearchOptions {
  // `args` begin with the query.
  static Result<SearchOptions> Parse(commands::Args args, const Definition& definition,
                                     const QueryOptions& defaults);

  SearchRequest request;
  bool with_content = true;
  bool with_scores = false;
  bool returns_all = true;  // the fields of a hash follow those in `returned`
  std::vector<Returned> returned;
  commands::RuleSet rule_set = {};
  uint64_t dialect = 1;
  bool keeps_values = true;  // as in QueryOptions
};

}  // namespace metastore::search
