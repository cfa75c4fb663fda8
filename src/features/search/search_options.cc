#include "features/search/search_options.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/memory_budget.h"
#include "features/search/extractor.h"

namespace metastore::search {
namespace {

class OptionParser {
 public:
  OptionParser(commands::Args args, const Definition& definition, const QueryOptions& defaults)
      : query_(args[0]),
        args_(args.subspan(1)),
        definition_(definition),
        rules_(RulesOf(defaults.rule_set)),
        common_{defaults} {
    options_.rule_set = defaults.rule_set;
    options_.keeps_values = defaults.keeps_values;
  }

  Result<SearchOptions> Run() {
    while (!args_.empty()) RETURN_IF_ERROR(TakeOption());
    options_.dialect = common_.query.dialect;
    Result<Query> query = common_.Parse(query_, definition_);
    if (!query.ok()) return query.status();
    conditions_.push_back(std::move(query->condition));
    query->condition = Condition::And(std::move(conditions_));
    options_.request.query = std::move(*query);
    RETURN_IF_ERROR(FindDistances());
    if (options_.returns_all) RETURN_IF_ERROR(AddDefaultReturned());
    return std::move(options_);
  }

 private:
  Status FindDistances() {
    const Query& query = options_.request.query;
    for (Returned& returned : options_.returned)
      returned.probe = query.FindDistance(returned.identifier);
    if (!sorted_distance_) return Status::Ok();
    const std::optional<size_t> probe = query.FindDistance(*sorted_distance_);
    if (!probe) return NoProperty(*sorted_distance_);
    options_.request.sort_by->field = *probe;
    return Status::Ok();
  }

  static Status NoProperty(std::string_view name) {
    return Refusal("ERR Property {} not loaded nor in schema", Quoted(name));
  }

  Status AddDefaultReturned() {
    const bool of_json = definition_.source == Source::kJson;
    const std::vector<Probe>& probes = options_.request.query.probes;
    for (size_t i = 0; i < probes.size(); ++i) {
      if (!probes[i].name.empty()) options_.returned.push_back({probes[i].name, {}, {}, i});
    }
    if (options_.request.sort_by && !sorted_distance_ && rules_.returns_sort_field) {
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
    if (common_.query.is_exact && args_.Skip("GEOFILTER")) return TakeFilter();
    if (common_.query.is_exact && args_.Skip("INFIELDS")) return TakeInFields();
    const Result<bool> is_common = common_.Take(args_);
    if (!is_common.ok() || *is_common) return is_common.status();
    if (args_.SkipAny({"WITHCOUNT", "WITHOUTCOUNT"})) {
      options_.request.needs_total = args_.option() == "WITHCOUNT" || !rules_.may_skip_total;
      return Status::Ok();
    }
    if (rules_.has_all_types && args_.Skip("WITHSCORES")) {
      options_.with_scores = options_.request.needs_scores = true;
      return Status::Ok();
    }
    if (args_.SkipAny({"WITHSCORES", "EXPLAINSCORE", "SCORER", "EXPANDER", "SUMMARIZE", "HIGHLIGHT",
                       "INFIELDS", "GEOFILTER"})) {
      return rules_.has_all_types ? Unsupported() : args_.NeedsAllTypes();
    }
    if (args_.SkipAny({"INKEYS", "WITHSORTKEYS", "WITHPAYLOADS", "PAYLOAD"})) {
      return Unsupported();
    }
    return args_.Unknown();
  }

  Status Unsupported() const {
    return Refusal("ERR the option {} of FT.SEARCH is not supported", args_.option());
  }

  Status TakeReturn() {
    if (options_.keeps_values && !options_.returns_all) return args_.Repeated();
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
    returned_bytes_ += field ? definition_.fields[*field].identifier.size() : identifier.size();
    if (returned_bytes_ > kMaxQueryBytes) {
      return OverLimit("ERR the fields of RETURN are limited to {} bytes", kMaxQueryBytes);
    }
    Result<Returned> returned = Returned::Of(definition_, name, identifier);
    if (!returned.ok()) return returned.status();
    if (returned->path && options_.rule_set != commands::RuleSet::kVersion10) {
      MemoryBudget::Hold(returned->path->bytes());
    }
    options_.returned.push_back(std::move(*returned));
    return Status::Ok();
  }

  Status TakeSortBy() {
    if (options_.keeps_values && options_.request.sort_by) return args_.Repeated();
    std::string_view name;
    RETURN_IF_ERROR(args_.Take(&name));
    if (name.starts_with('@') && !definition_.FindField(name)) name.remove_prefix(1);
    const std::optional<size_t> field = definition_.FindField(name);
    if (!field && !definition_.HasField(FieldType::kVector)) return NoProperty(name);
    sorted_distance_ = field ? std::nullopt : std::optional(name);
    const bool descending = args_.SkipAny({"ASC", "DESC"}) && args_.option() == "DESC";
    options_.request.sort_by = {field.value_or(0), descending, /*is_distance=*/!field};
    return Status::Ok();
  }

  Status TakeFilter() {
    if (conditions_.size() == kMaxFilters) {
      return OverLimit("ERR FT.SEARCH is limited to {} filters", kMaxFilters);
    }
    const bool is_circle = args_.option() == "GEOFILTER";
    std::array<std::string_view, 5> words;
    for (std::string_view& word : std::span(words).first(is_circle ? 5 : 3))
      RETURN_IF_ERROR(args_.Take(&word));
    Result<Condition> filter = is_circle ? ParseGeoFilter(words, definition_)
                                         : ParseFilter(words[0], words[1], words[2], definition_);
    if (!filter.ok()) return filter.status();
    conditions_.push_back(std::move(*filter));
    return Status::Ok();
  }

  Status TakeInFields() {
    if (options_.keeps_values && !common_.query.text_fields.all()) return args_.Repeated();
    commands::Args names;
    RETURN_IF_ERROR(args_.TakeList(kMaxFields, &names));
    if (!names.empty()) common_.query.text_fields.reset();
    for (const std::string_view name : names) {
      const std::optional<size_t> field = definition_.FindField(name);
      if (!field || !definition_.FieldsOf(FieldType::kText)[*field]) {
        return Refusal("ERR INFIELDS needs indexed TEXT fields, not {}", Quoted(name));
      }
      common_.query.text_fields.set(*field);
    }
    return Status::Ok();
  }

  const std::string_view query_;
  Arguments args_;
  const Definition& definition_;
  const Rules& rules_;
  SearchOptions options_;
  CommonOptions common_;
  std::optional<std::string_view> sorted_distance_;
  std::vector<Condition> conditions_;
  size_t returned_bytes_ = 0;
};

}  // namespace

Result<Returned> Returned::Of(const Definition& definition, std::string_view name,
                              std::string_view identifier) {
  const std::optional<size_t> field = definition.FindField(identifier);
  Returned returned{std::string(name),
                    field ? definition.fields[*field].identifier : std::string(identifier)};
  // In JSON, any other word names a field that no document has.
  if (definition.source == Source::kJson && (field || identifier.starts_with('$'))) {
    Result<json::Path> path = ParsePath(definition, returned.identifier);
    if (!path.ok()) return path.status();
    returned.path = std::move(*path);
  }
  return returned;
}

Result<bool> CommonOptions::Take(Arguments& args) {
  std::string_view word;
  if (args.Skip("PARAMS")) {
    if (query.keeps_values && !query.parameters.empty()) return args.Repeated();
    RETURN_IF_ERROR(args.TakeList(kMaxParameterArguments, &query.parameters));
    if (query.parameters.size() % 2 != 0)
      return Refusal("ERR PARAMS needs pairs of name and value");
    std::map<std::string_view, std::string_view> values;
    for (size_t i = 0; query.keeps_values && i < query.parameters.size(); i += 2) {
      const std::string_view name = query.parameters[i], value = query.parameters[i + 1];
      if (values.emplace(name, value).first->second != value)
        return Refusal("ERR PARAMS has two values for {}", Quoted(name));
    }
  } else if (args.Skip("DIALECT")) {
    if (!args.TakeNumber(kLastDialect, &query.dialect).ok() || query.dialect == 0) {
      return Refusal("ERR DIALECT needs a number from 1 to {}", kLastDialect);
    }
    has_dialect = true;
  } else if (args.Skip("VERBATIM")) {
    query.is_verbatim = true;
  } else if (args.Skip("NOSTOPWORDS")) {
    query.keeps_stop_words = true;
  } else if (args.SkipAny({"SLOP", "INORDER"})) {
    if (args.option() == "SLOP") RETURN_IF_ERROR(args.Take(&word));
    limits_slop |= word != "-1";
  } else if (args.Skip("LANGUAGE")) {
    RETURN_IF_ERROR(args.Take(&language.emplace()));
  } else if (args.Skip("TIMEOUT")) {
    // A result is always complete.
    RETURN_IF_ERROR(args.Take(&word));
  } else if (RulesOf(query.rule_set).has_all_types && args.Skip("SCORER")) {
    if (!args.SkipAny({"BM25STD", "BM25", "TFIDF"})) {
      return Refusal("ERR the scorer {} is not supported; use BM25STD", Quoted(args.next()));
    }
    scorer = args.option();
  } else {
    return false;
  }
  return true;
}

Result<Query> CommonOptions::Parse(std::string_view text, const Definition& definition) const {
  Result<Query> parsed = ParseQuery(text, definition, query);
  // Dialect 1 has no vectors, so without DIALECT a query that has one is in dialect 2.
  if (query.is_exact && !has_dialect && !parsed.ok() &&
      parsed.status().message().ends_with(kNeedsDialect)) {
    QueryOptions second = query;
    second.dialect = 2;
    parsed = ParseQuery(text, definition, second);
  }
  if (!parsed.ok() || parsed->patterns.empty()) return parsed;
  parsed->is_tf_idf = scorer == "TFIDF";
  if (query.keeps_values && scorer == "BM25")
    return Refusal("ERR the scorer 'BM25' is not supported; use BM25STD");
  if (limits_slop && std::ranges::count_if(parsed->patterns, &Pattern::begins_word) > 1) {
    return Refusal("ERR SLOP and INORDER are not supported; use a phrase in double quotes");
  }
  if (language && !EqualsIgnoreCase(*language, definition.language)) {
    return Refusal("ERR LANGUAGE is not supported unless it is that of the index, {}",
                   definition.language);
  }
  return parsed;
}

Result<SearchOptions> SearchOptions::Parse(commands::Args args, const Definition& definition,
                                           const QueryOptions& defaults) {
  return OptionParser(args, definition, defaults).Run();
}

}  // namespace metastore::search
