// The arguments of FT.SEARCH. The reply is the same with and without derived state. If the query is
// accepted, in either dialect, then its negation matches exactly the other documents.
#include "features/search/query_parser.h"
#include "features/search/searcher.h"
#include "tests/fuzz/search_store.h"

namespace {

using namespace metastore;
using search::Condition;

void CheckNegation(const engine::View& view, const search::Index& index, search::Query query) {
  query.knn.reset();
  const auto count = [&](Condition condition) {
    search::SearchRequest request = {.query = query};
    request.query.condition = std::move(condition);
    const Result<search::Matches> matches = search::FindMatches(view, index, request, [] {});
    FUZZ_CHECK(matches.ok());
    return matches->total;
  };
  const Condition negation = Condition::Not(query.condition);
  const uint64_t all = count({});
  FUZZ_CHECK(count(query.condition) + count(negation) == all);
  FUZZ_CHECK(count(Condition::And({query.condition, negation})) == 0);
  FUZZ_CHECK(count(Condition::Or({query.condition, negation})) == all);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static fuzz::TwinIndexes indexes;
  static const search::Index index = search::FindIndex(indexes.view(), "derived").value();
  const std::string_view input = fuzz::Bytes(data, size);
  indexes.Ask("FT.SEARCH", input);

  using commands::RuleSet;
  const std::string_view parameters[] = {"p", "a", "x", "1", "v", "abcd"};
  for (const auto& [rule_set, dialect] :
       {std::pair(RuleSet::kVersion10, 1U), {RuleSet::kRedis88, 1}, {RuleSet::kRedis88, 2}}) {
    Result<search::Query> query = search::ParseQuery(
        input.substr(0, input.find('\n')), index.definition, {parameters, dialect, rule_set});
    if (query.ok()) CheckNegation(indexes.view(), index, std::move(*query));
  }
  return 0;
}
