#include "features/search/search_options.h"

#include <algorithm>
#include <utility>

#include "base/memory_budget.h"
#include "features/search/arguments.h"
#include "features/search/extractor.h"
#include "features/search/query_parser.h"

namespace metastore::search {
namespace {

constexpr uint64_t kLastDialect = 4;

class OptionParser {
 public:
  OptionParser(commands::Args args, const Definition& definition, commands::RuleSet rule_set)
      : query_(args[0]),
        args_(args.subspan(1)),
        definition_(definition),
        rules_(RulesOf(rule_set)) {
    options_.rule_set = rule_set;
  }

  Result<SearchOptions> Run() {
    while (!args_.empty()) RETURN_IF_ERROR(TakeOption());
    Result<Condition> query =
        ParseQuery(query_, definition_, {parameters_, options_.dialect, options_.rule_set});
    if (!query.ok()) return query.status();
    conditions_.push_back(std::move(*query));
    options_.request.query = Condition::And(std::move(conditions_));
    if (options_.returns_all) RETURN_IF_ERROR(AddDefaultReturned());
    return std::move(options_);
  }

 private:
  Status AddDefaultReturned() {
    const bool of_json = definition_.source == Source::kJson;
    if (options_.request.sort_by && rules_.returns_sort_field) {
      const Field& field = definition_.fields[options_.request.sort_by->field];
      if (of_json || field.name != field.identifier) {
        RETURN_IF_ERROR(AddReturned(field.name, field.name));
      }
    }
    return of_json ? AddReturned("$", "$") : Status::Ok();
  }

  Status TakeOption() {
    if (args_.Skip("NOCONTENT")) {
      options_.with_content = false;
      return Status::Ok();
    }
    if (args_.Skip("LIMIT")) {
      RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &options_.request.offset));
      return args_.TakeNumber(kMaxResults, &options_.request.count);
    }
    if (args_.Skip("RETURN")) return TakeReturn();
    if (args_.Skip("SORTBY")) return TakeSortBy();
    if (args_.Skip("FILTER")) return TakeFilter();
    if (args_.Skip("PARAMS")) {
      RETURN_IF_ERROR(args_.TakeList(kMaxParameterArguments, &parameters_));
      return parameters_.size() % 2 == 0 ? Status::Ok()
                                         : Refusal("ERR PARAMS needs pairs of name and value");
    }
    if (args_.Skip("DIALECT")) {
      const bool valid = args_.TakeNumber(kLastDialect, &options_.dialect).ok();
      if (valid && options_.dialect > 0) return Status::Ok();
      return Refusal("ERR DIALECT needs a number from 1 to {}", kLastDialect);
    }
    // These change nothing without TEXT fields, or in a result that is always complete.
    if (args_.SkipAny({"VERBATIM", "NOSTOPWORDS", "INORDER", "WITHCOUNT", "WITHOUTCOUNT"})) {
      return Status::Ok();
    }
    std::string_view ignored;
    if (args_.SkipAny({"SLOP", "LANGUAGE", "TIMEOUT"})) return args_.Take(&ignored);
    if (args_.SkipAny({"WITHSCORES", "EXPLAINSCORE", "SCORER", "EXPANDER", "SUMMARIZE", "HIGHLIGHT",
                       "INFIELDS", "GEOFILTER"})) {
      return args_.Unsupported();
    }
    if (args_.SkipAny({"INKEYS", "WITHSORTKEYS", "WITHPAYLOADS", "PAYLOAD"})) {
      return Refusal("ERR the option {} of FT.SEARCH is not supported", args_.option());
    }
    return args_.Unknown();
  }

  Status TakeReturn() {
    commands::Args words;
    RETURN_IF_ERROR(args_.TakeList(kMaxReturnArguments, &words));
    if (words.empty()) options_.with_content = false;
    options_.returns_all = words.empty();
    options_.returned.clear();
    for (Arguments list(words); !list.empty();) {
      std::string_view identifier;
      RETURN_IF_ERROR(list.Take(&identifier));
      std::string_view name = identifier;
      if (list.Skip("AS")) RETURN_IF_ERROR(list.Take(&name));
      RETURN_IF_ERROR(AddReturned(name, identifier));
    }
    return Status::Ok();
  }

  Status AddReturned(std::string_view name, std::string_view identifier) {
    if (rules_.omits_repeated_names &&
        std::ranges::count(options_.returned, name, &Returned::name)) {
      return Status::Ok();
    }
    const std::optional<size_t> field = definition_.FindField(identifier);
    Returned returned{name, field ? definition_.fields[*field].identifier : identifier};
    returned_bytes_ += returned.identifier.size();
    if (returned_bytes_ > kMaxQueryBytes) {
      return Refusal("ERR the fields of RETURN are limited to {} bytes", kMaxQueryBytes);
    }
    if (definition_.source == Source::kJson) {
      // Any other word names a field that no document has.
      if (!field && !identifier.starts_with('$')) {
        returned.identifier = {};
      } else {
        Result<json::Path> path = ParsePath(definition_, returned.identifier);
        if (!path.ok()) return path.status();
        if (options_.rule_set != commands::RuleSet::kVersion10) MemoryBudget::Hold(path->bytes());
        returned.path = std::move(*path);
      }
    }
    options_.returned.push_back(std::move(returned));
    return Status::Ok();
  }

  Status TakeSortBy() {
    std::string_view name;
    RETURN_IF_ERROR(args_.Take(&name));
    if (name.starts_with('@') && !definition_.FindField(name)) name.remove_prefix(1);
    const std::optional<size_t> field = definition_.FindField(name);
    if (!field) return Refusal("ERR Property {} not loaded nor in schema", Quoted(name));
    const bool descending = args_.SkipAny({"ASC", "DESC"}) && args_.option() == "DESC";
    options_.request.sort_by = {*field, descending};
    return Status::Ok();
  }

  Status TakeFilter() {
    if (conditions_.size() == kMaxFilters) {
      return Refusal("ERR FT.SEARCH is limited to {} filters", kMaxFilters);
    }
    std::string_view field, min, max;
    for (std::string_view* word : {&field, &min, &max}) RETURN_IF_ERROR(args_.Take(word));
    Result<Condition> filter = ParseFilter(field, min, max, definition_);
    if (!filter.ok()) return filter.status();
    conditions_.push_back(std::move(*filter));
    return Status::Ok();
  }

  const std::string_view query_;
  Arguments args_;
  const Definition& definition_;
  const Rules& rules_;
  SearchOptions options_;
  commands::Args parameters_;
  std::vector<Condition> conditions_;
  size_t returned_bytes_ = 0;
};

}  // namespace

Result<SearchOptions> SearchOptions::Parse(commands::Args args, const Definition& definition,
                                           commands::RuleSet rule_set) {
  return OptionParser(args, definition, rule_set).Run();
}

}  // namespace metastore::search
