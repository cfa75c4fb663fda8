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

struct QueryOptions {
  commands::Args parameters = {};  // names and values in turn
  // In dialect 1, a condition on a field that is not indexed matches nothing. Later ones refuse it.
  uint64_t dialect = 1;
  commands::RuleSet rule_set = commands::RuleSet::kRedis88;
  bool is_verbatim = false;
  bool keeps_stop_words = false;
};

// An error gives the offset at which the text stops making sense.
Result<Query> ParseQuery(std::string_view text, const Definition& definition,
                         const QueryOptions& options = {});

// The option FILTER of FT.SEARCH, which means `@field:[min max]`.
Result<Condition> ParseFilter(std::string_view field, std::string_view min, std::string_view max,
                              const Definition& definition);

}  // namespace metastore::search
