// The query language of FT.SEARCH.
//
//   whole   := query ['=>' '[KNN' k '@' name '$' parameter (option value)* ']' [attrs]]
//   query   := all ('|' all)*
//   all     := operand+
//   operand := ('-' | '~') operand | primary [attrs]
//   attrs   := '=>' '{' ('$' name ':' value [';'])* '}'
//   primary := '*' | '(' query ')' | text | '@' name ('|' name)* ':' operand
//            | 'ismissing(@' name ')' | '@' name ':[' longitude latitude radius unit ']'
//            | '@' name ':[VECTOR_RANGE' radius '$' parameter ']'
//            | '@' name ':{' tag ('|' tag)* '}' | '@' name ':[' bound [bound] ']'
//            | '@' name ('==' | '!=' | '<' | '<=' | '>' | '>=') number
//   tag     := ['*'] (bytes | '"' bytes '"' | '$' parameter) ['*']
//   text    := ['*'] (word | '$' parameter) ['*'] | '"' words '"' | '%'+ word '%'+
//   bound   := ['('] number
//   number  := ['-' | '+'] '$' parameter | a double, including inf
//
// Dialect 1 may group differently (Rules::regroups_dialect_1):
//
//   query   := any+
//   any     := operand ('|' operand)*      and '-' takes a query
#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "commands/core/context.h"
#include "features/search/definition.h"
#include "features/search/query.h"

namespace metastore::search {

inline constexpr size_t kMaxQueryBytes = 128 << 10;
inline constexpr size_t kMaxQueryDepth = 128;
inline constexpr size_t kMaxQueryTerms = 4096;  // tags, ranges and words
inline constexpr size_t kMaxProbes = 16;

inline constexpr uint64_t kLastDialect = 4;
// The end of the error for a vector in dialect 1.
inline constexpr std::string_view kNeedsDialect = "a vector query needs DIALECT 2";

// How many digits of a computed number a reply shows.
enum class Digits : uint8_t { kTwelve, kAllIfWhole, kAll };

struct QueryOptions {
  // The defaults of the cluster and of the state machine that the View belongs to.
  static QueryOptions For(const engine::View& view);
  Digits digits() const {
    return keeps_values ? Digits::kAll : is_exact ? Digits::kAllIfWhole : Digits::kTwelve;
  }

  commands::Args parameters = {};  // names and values in turn
  // In dialect 1, a condition on a field that is not indexed matches nothing. Later ones refuse it.
  uint64_t dialect = 1;
  commands::RuleSet rule_set = commands::RuleSet::kRedis88;
  bool is_exact = true;       // from engine::kExactAggregates
  bool is_like_redis = true;  // from engine::kRedisAggregates
  bool keeps_values = true;   // from engine::kWholeValues
  bool in_apply = false;
  bool is_verbatim = false;
  bool keeps_stop_words = false;
  FieldSet text_fields = FieldSet().set();  // of INFIELDS
};

// An error gives the offset at which the text stops making sense.
Result<Query> ParseQuery(std::string_view text, const Definition& definition,
                         const QueryOptions& options = {});

// The option FILTER of FT.SEARCH, which means `@field:[min max]`.
Result<Condition> ParseFilter(std::string_view field, std::string_view min, std::string_view max,
                              const Definition& definition);
// The option GEOFILTER, whose arguments mean `@field:[longitude latitude radius unit]`.
Result<Condition> ParseGeoFilter(commands::Args args, const Definition& definition);

// Adds a probe of this VECTOR field. `value` is the vector as a hash would hold it.
Status AddProbe(const Definition& definition, size_t field, std::string_view value, Query* query);

}  // namespace metastore::search
