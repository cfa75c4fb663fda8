// The query of FT.SEARCH. If it is accepted, then on sample documents its negation matches exactly
// the others, and the query combined with its negation matches all or none.
#include <string>
#include <vector>

#include "features/search/query_parser.h"
#include "tests/fuzz/fuzzer.h"

namespace {

using namespace metastore;
using search::Condition;

search::Definition MakeDefinition() {
  const std::string_view args[] = {"SCHEMA",        "t", "TAG",    "c", "TAG",
                                   "CASESENSITIVE", "n", "NUMERIC"};
  return *search::Definition::Parse(args);
}

// Every combination of some tags and numbers, also with fields that are missing.
std::vector<search::Document> MakeDocuments(const search::Definition& definition) {
  const std::vector<double> numbers[] = {{}, {0}, {-1.5}, {1, 5}};
  std::vector<search::Document> documents;
  for (const std::string_view tags : {"", "a", "A,b", "ab,a b"}) {
    for (const std::vector<double>& values : numbers) {
      search::DocumentBuilder builder(definition, "key", std::nullopt);
      for (size_t field = 0; field < 2; ++field) {
        CHECK_OK(builder.AddTags(tags));
        builder.EndField();
      }
      for (const double value : values) CHECK_OK(builder.AddNumber(value));
      builder.EndField();
      documents.push_back(builder.Finish());
    }
  }
  return documents;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const search::Definition definition = MakeDefinition();
  static const std::vector<search::Document> documents = MakeDocuments(definition);
  const std::string_view parameters[] = {"p", "a", "x", "1"};
  const Result<Condition> query =
      search::ParseQuery(fuzz::Bytes(data, size), definition, {parameters});
  if (!query.ok()) return 0;
  const Condition negation = Condition::Not(*query);
  const Condition both = Condition::And({*query, negation});
  const Condition either = Condition::Or({*query, negation});
  for (const search::Document& document : documents) {
    FUZZ_CHECK(query->Matches(document) != negation.Matches(document));
    FUZZ_CHECK(!both.Matches(document));
    FUZZ_CHECK(either.Matches(document));
  }
  return 0;
}
