// The steps of FT.AGGREGATE. The options may follow the steps that depend on them, so the steps
// are first only delimited, and made into stages once the query is known.
#include "features/search/aggregate/pipeline.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/memory_budget.h"
#include "features/search/aggregate/load.h"

namespace metastore::search {
namespace {

constexpr uint64_t kDefaultSortedRows = 10;

std::string_view Bare(std::string_view name) { return name.substr(name.starts_with('@') ? 1 : 0); }

class PipelineParser {
 public:
  PipelineParser(commands::Args steps, const Definition& definition, const engine::View& view,
                 CommonOptions* common)
      : args_(steps), definition_(definition), view_(view), common_(*common) {}

  Result<Pipeline> Run(std::string_view own_option, const std::function<Status(Pipeline*)>& begin) {
    pipeline_.request.limits = SearchLimits::For(view_);
    pipeline_.request.count = pipeline_.request.limits.candidates;
    pipeline_.digits = common_.query.digits();
    counts_filters_ = common_.query.is_like_redis && !own_option.empty();
    while (!args_.empty()) {
      if (own_option.empty() || !args_.Skip(own_option)) RETURN_IF_ERROR(TakeOption());
    }
    RETURN_IF_ERROR(begin(&pipeline_));
    first_columns_ = pipeline_.columns.size();
    for (const std::function<Status()>& step : steps_) RETURN_IF_ERROR(step());
    return std::move(pipeline_);
  }

 private:
  struct NamedReducer {
    Reducer reducer;
    commands::Args args = {};
    std::string_view name = {};
  };

  Status TakeOption() {
    const Result<bool> is_common = common_.Take(args_);
    if (!is_common.ok() || *is_common) return is_common.status();
    if (args_.Skip("ADDSCORES")) {
      pipeline_.request.needs_scores = true;
      return Status::Ok();
    }
    if (args_.SkipAny({"WITHCOUNT", "WITHOUTCOUNT"})) {
      pipeline_.counts_all = is_exact_ && args_.option() == "WITHCOUNT";
      return Status::Ok();
    }
    if (args_.Skip("WITHCURSOR")) {
      pipeline_.has_cursor = true;
      for (uint64_t ignored = 0; args_.SkipAny({"COUNT", "MAXIDLE"});) {
        RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &ignored));
      }
      return Status::Ok();
    }
    if (steps_.size() == kMaxStages)
      return OverLimit("ERR FT.AGGREGATE is limited to {} steps", kMaxStages);
    if (args_.Skip("LOAD")) return TakeLoad();
    if (args_.Skip("GROUPBY")) return TakeGroup();
    if (args_.Skip("SORTBY")) return TakeSort();
    if (args_.SkipAny({"APPLY", "FILTER"})) return TakeExpression();
    return args_.Skip("LIMIT") ? TakeLimit() : args_.Unknown();
  }

  Status Later(std::function<Status()> step) {
    steps_.push_back(std::move(step));
    return Status::Ok();
  }

  Status TakeLoad() {
    commands::Args words;
    const bool loads_all = args_.Skip("*");
    if (!loads_all) RETURN_IF_ERROR(args_.TakeList(kMaxReturnArguments, &words));
    return Later([this, words, loads_all] {
      if (is_grouped_) return Refusal("ERR LOAD cannot follow GROUPBY");
      while (!loads_all && pipeline_.default_columns > 0)
        pipeline_.hidden.insert(--pipeline_.default_columns);
      for (Arguments list(words); !list.empty();) {
        std::string_view identifier;
        RETURN_IF_ERROR(list.Take(&identifier));
        std::string_view name = Bare(identifier);
        if (list.Skip("AS")) RETURN_IF_ERROR(list.Take(&name));
        const std::optional<size_t> own = FindOwn(Bare(identifier));
        if (own && name == Bare(identifier) && !folded_.contains(*own)) {
          pipeline_.hidden.erase(*own);
        } else if (is_exact_ && own && *own < first_columns_) {
          RETURN_IF_ERROR(Compute(name, [column = *own](const Row& row, const Pace& pace) {
            pace(StepsOf(row.cells[column]));
            return row.cells[column];
          }));
        } else {
          RETURN_IF_ERROR(Load(name, Bare(identifier)).status());
        }
      }
      for (const size_t column : loads_all ? std::exchange(folded_, {}) : std::set<size_t>()) {
        RETURN_IF_ERROR(Load(pipeline_.columns[column], pipeline_.columns[column]).status());
      }
      has_all_ |= loads_all;
      FlushLoads(loads_all);
      return Status::Ok();
    });
  }

  // A third argument of QUANTILE sizes the sample of Redis. Here the result is exact.
  static Status ParseChoice(commands::Args args, Reducer* reducer) {
    if (reducer->function == Function::kQuantile) {
      double& share = reducer->share;
      if ((args.size() == 2 || args.size() == 3) && ParseDouble(args[1], &share) && share >= 0 &&
          share <= 1)
        return Status::Ok();
      return Refusal("ERR the reducer QUANTILE needs a field and a number from 0 to 1");
    }
    Arguments list(args);
    std::string_view field;
    if (list.Take(&field).ok() && (!list.Skip("BY") || list.Take(&field).ok())) {
      if (args.size() == 4)
        reducer->descending = list.SkipAny({"ASC", "DESC"}) && list.option() == "DESC";
      if (list.empty()) return Status::Ok();
    }
    return Refusal("ERR the reducer FIRST_VALUE needs the arguments field [BY field [ASC|DESC]]");
  }

  Status TakeReducer(NamedReducer* reducer) {
    const std::string_view word = args_.next();
    const auto* known =
        std::ranges::find_if(kFunctionNames, [this](auto name) { return args_.Skip(name); });
    const auto function = reducer->reducer.function = static_cast<Function>(known - kFunctionNames);
    if (function > (common_.query.keeps_values ? Function::kFirstValue : Function::kToList))
      return Refusal("ERR the reducer {} is not supported", Quoted(word));
    const size_t count = function == Function::kCount ? 0 : 1;
    if (function == Function::kQuantile || function == Function::kFirstValue) {
      RETURN_IF_ERROR(args_.TakeList(kMaxColumns, &reducer->args));
      RETURN_IF_ERROR(ParseChoice(reducer->args, &reducer->reducer));
    } else if (!args_.TakeList(count, &reducer->args).ok() || reducer->args.size() != count) {
      return Refusal("ERR the reducer {} needs the count {} and as many fields", *known, count);
    }
    return args_.Skip("AS") ? args_.Take(&reducer->name) : Status::Ok();
  }

  Status TakeGroup() {
    commands::Args fields;
    RETURN_IF_ERROR(args_.TakeList(kMaxColumns, &fields));
    std::vector<NamedReducer> reducers;
    while (args_.Skip("REDUCE")) {
      if (fields.size() + reducers.size() == kMaxColumns) return TooManyColumns();
      RETURN_IF_ERROR(TakeReducer(&reducers.emplace_back()));
    }
    open_limit_.reset();
    awaits_sort_ = common_.query.is_like_redis;
    return Later([this, fields, reducers] { return AddGroup(fields, reducers); });
  }

  Status AddGroup(commands::Args fields, const std::vector<NamedReducer>& named) {
    std::vector<std::string> names;
    std::vector<size_t> columns;
    for (const std::string_view field : fields) {
      RETURN_IF_ERROR(Find(Bare(field), &columns.emplace_back()));
      names.emplace_back(Bare(field));
    }
    std::vector<Reducer> reducers;
    for (const auto& [reducer, args, name] : named) {
      reducers.push_back(reducer);
      if (!args.empty()) RETURN_IF_ERROR(Find(Bare(args[0]), &reducers.back().column));
      if (reducer.function == Function::kFirstValue && args.size() > 1) {
        RETURN_IF_ERROR(Find(Bare(args[2]), &reducers.back().by.emplace()));
      }
      std::string field;
      for (const std::string_view& each : args)
        field.append(&each == args.data() ? "" : ",").append(Bare(each));
      const std::string_view word = kFunctionNames[static_cast<int>(reducer.function)];
      names.push_back(name.empty() ? Folded(fmt::format("__generated_alias{}{}", word, field))
                                   : std::string(name));
    }
    Add(MakeGroup(std::move(columns), std::move(reducers), pipeline_.digits));
    pipeline_.counted = pipeline_.stages.back().get();
    pipeline_.hidden.clear();
    field_of_.clear();
    folded_.clear();
    pipeline_.columns = std::move(names);
    column_of_.clear();
    named_columns_ = 0;
    pipeline_.group_columns = fields.size();
    is_grouped_ = true;
    sorted_rows_ = nullptr;
    return Status::Ok();
  }

  Status TakeSort() {
    commands::Args words;
    uint64_t max = 0;
    RETURN_IF_ERROR(args_.TakeList(kMaxColumns, &words));
    if (args_.Skip("MAX")) RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &max));
    awaits_sort_ = false;
    if (!open_limit_) return Later([this, words, max] { return AddSort(words, max); });
    // As in Redis, an earlier LIMIT pages the sorted rows. Both run in the place of the LIMIT, or
    // here if the steps between them provide a sort key.
    std::function<Status()>& earlier = steps_[*std::exchange(open_limit_, std::nullopt)];
    const auto both = [this, words, max, limit = earlier] {
      RETURN_IF_ERROR(AddSort(words, max));
      return limit();
    };
    const auto is_early = std::make_shared<bool>();
    earlier = [this, words, both, is_early] {
      *is_early = std::ranges::all_of(words, [this](std::string_view word) {
        return EqualsIgnoreCase(word, "ASC") || EqualsIgnoreCase(word, "DESC") ||
               FindOwn(Bare(word)) || CanLoad(Bare(word));
      });
      return *is_early ? both() : Status::Ok();
    };
    return Later([both, is_early] { return *is_early ? Status::Ok() : both(); });
  }

  Status AddSort(commands::Args words, uint64_t max) {
    std::vector<SortKey> keys;
    std::set<size_t> is_key;
    for (Arguments list(words); !list.empty();) {
      std::string_view name;
      RETURN_IF_ERROR(list.Take(&name));
      keys.push_back({0, list.SkipAny({"ASC", "DESC"}) && list.option() == "DESC"});
      RETURN_IF_ERROR(Find(Bare(name), &keys.back().column));
      // A repeated key decides nothing.
      if (!is_key.insert(keys.back().column).second) keys.pop_back();
    }
    const auto limit = std::make_shared<uint64_t>(max > 0 ? max : kDefaultSortedRows);
    Add(MakeSort(is_exact_ ? AsInSearch(std::move(keys)) : SortOrder{std::move(keys)}, limit));
    if (max > 0) pipeline_.page_size = max;
    sorted_rows_ = max > 0 ? nullptr : limit;
    keeps_rows_ = has_sorted_ = true;
    return Status::Ok();
  }

  // Indexed fields other than numbers are sorted by their terms, in which case is folded. Equal
  // scores keep the order of the query.
  SortOrder AsInSearch(std::vector<SortKey> keys) {
    SortOrder order{.ends_with_key = !is_grouped_ && !has_sorted_ && !keys.empty() &&
                                     pipeline_.columns[keys.back().column] != "__score"};
    std::vector<size_t> fields;
    for (SortKey& key : keys) {
      const auto field = field_of_.find(key.column);
      if (field == field_of_.end() || definition_.fields[field->second].type == FieldType::kNumeric)
        continue;
      key.column = pipeline_.columns.size() + order.terms++;
      fields.push_back(field->second);
    }
    if (!fields.empty())
      Add(MakeSortTerms(view_, definition_, std::move(fields), common_.query.keeps_values));
    order.keys = std::move(keys);
    return order;
  }

  Status TakeExpression() {
    const bool is_filter = args_.option() == "FILTER";
    std::string_view text;
    RETURN_IF_ERROR(args_.Take(&text));
    // FT.HYBRID may count the words of a filter.
    if (is_filter && counts_filters_ && text == "1" && !args_.empty())
      RETURN_IF_ERROR(args_.Take(&text));
    std::string_view name = text;
    if (!is_filter && args_.Skip("AS")) RETURN_IF_ERROR(args_.Take(&name));
    return Later(
        [=, this] { return AddExpression(text, is_filter ? std::nullopt : std::optional(name)); });
  }

  Status AddExpression(std::string_view text, std::optional<std::string_view> name) {
    Result<Expression> parsed =
        Expression::Parse(text, definition_, common_.query, [this](std::string_view used) {
          size_t column = 0;
          const Status found = Find(used, &column);
          return found.ok() ? Result<size_t>(column) : found;
        });
    if (!parsed.ok()) return parsed.status();
    return Compute(name, [expression = std::move(*parsed)](const Row& row, const Pace& pace) {
      return expression.Evaluate(row.cells, pace);
    });
  }

  // Stores the result in the named column. Without a name, it decides whether the row is kept.
  Status Compute(std::optional<std::string_view> name,
                 std::function<Result<Cell>(const Row&, const Pace&)> compute) {
    const Result<size_t> target = name ? Claim(*name) : Result<size_t>(SIZE_MAX);
    if (!target.ok()) return target.status();
    const bool kept_rows = keeps_rows_;
    Add(MakeMap([compute = std::move(compute), column = *target](Row* row,
                                                                 const Pace& pace) -> Result<bool> {
      Result<Cell> value = compute(*row, pace);
      if (!value.ok()) return value.status();
      if (column == SIZE_MAX) return IsTrue(*value);
      row->cells.resize(std::max(row->cells.size(), column + 1));
      row->cells[column] = std::move(*value);
      pace(row->cells.size() + row->others.size());
      MemoryBudget::Require(row->bytes());
      return true;
    }));
    keeps_rows_ = kept_rows && name;
    if (!name) pipeline_.counted = pipeline_.stages.back().get();
    return Status::Ok();
  }

  Status TakeLimit() {
    uint64_t offset = 0, count = 0;
    RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &offset));
    RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &count));
    if (awaits_sort_ && !open_limit_) open_limit_ = steps_.size();
    return Later([=, this] {
      // The stage before need not produce the rows after the end.
      const bool follows_query = keeps_rows_ && !has_sorted_;
      if (follows_query)
        pipeline_.request.count = std::min(pipeline_.request.count, offset + count);
      if (sorted_rows_ != nullptr) *sorted_rows_ = keeps_rows_ ? offset + count : UINT64_MAX;
      sorted_rows_ = nullptr;
      pipeline_.page_size = count;
      pipeline_.counts_all |= is_exact_ && count == 0;
      Add(MakeMap([=, seen = uint64_t{0}](Row*, const Pace&) mutable -> Result<bool> {
        return ++seen > offset && seen - offset <= count;
      }));
      return Status::Ok();
    });
  }

  static Status TooManyColumns() {
    return OverLimit("ERR a row is limited to {} values", kMaxColumns);
  }

  std::optional<size_t> FindOwn(std::string_view name) {
    for (; named_columns_ < pipeline_.columns.size(); ++named_columns_) {
      column_of_.emplace(pipeline_.columns[named_columns_], named_columns_);
    }
    const auto found = column_of_.find(name);
    return found == column_of_.end() ? std::nullopt : std::optional(found->second);
  }

  // The column that a step writes.
  Result<size_t> Claim(std::string_view name) {
    if (const std::optional<size_t> column = FindOwn(name)) {
      field_of_.erase(*column);
      folded_.erase(*column);
      pipeline_.hidden.erase(*column);
      return *column;
    }
    if (pipeline_.columns.size() >= kMaxColumns) return TooManyColumns();
    MemoryBudget::HoldElement(name.size());
    pipeline_.columns.emplace_back(name);
    return pipeline_.columns.size() - 1;
  }

  Result<size_t> Load(std::string_view name, std::string_view identifier) {
    if (identifier.size() > kMaxQueryBytes)
      return OverLimit("ERR a field of LOAD is limited to {} bytes", kMaxQueryBytes);
    Result<Returned> source = Returned::Of(definition_, name, identifier);
    if (!source.ok()) return source.status();
    if (source->path) MemoryBudget::Hold(source->path->bytes());
    std::optional<size_t> field = definition_.FindField(identifier);
    const auto same = std::ranges::find(definition_.fields, identifier, &Field::identifier);
    if (is_exact_ && !field && same != definition_.fields.end())
      field = same - definition_.fields.begin();
    Result<size_t> column = Claim(name);
    if (!column.ok()) return column;
    loads_.push_back({std::move(*source), *column,
                      field ? std::optional(definition_.fields[*field].type) : std::nullopt});
    if (field) field_of_[*column] = *field;
    return column;
  }

  bool CanLoad(std::string_view name) const {
    return !is_grouped_ && (has_all_ || name == "__key" || definition_.FindField(name));
  }

  // Without LOAD, Redis takes such a field from its sort values, which are in lower case.
  bool IsReadFolded(std::string_view name) const {
    const std::optional<size_t> found = definition_.FindField(name);
    if (!found || has_all_ || definition_.source != Source::kHash || !common_.query.is_like_redis ||
        !RulesOf(common_.query.rule_set).folds_sortable_values) {
      return false;
    }
    const Field& field = definition_.fields[*found];
    return (field.type == FieldType::kText || field.type == FieldType::kTag) &&
           field.Has(kSortable) && !field.Has(kUnnormalized) && !field.Has(kCaseSensitive);
  }

  // The column that a step reads. An indexed field is loaded first.
  Status Find(std::string_view name, size_t* column) {
    const std::optional<size_t> own = FindOwn(name);
    if (!own && !CanLoad(name))
      return Refusal("ERR Property {} not loaded nor in schema", Quoted(name));
    const Result<size_t> found = own ? *own : Load(name, name);
    if (!found.ok()) return found.status();
    *column = *found;
    if (!own && IsReadFolded(name)) {
      loads_.back().folds_case = true;
      folded_.insert(*column);
    }
    return Status::Ok();
  }

  void FlushLoads(bool loads_all = false) {
    if (loads_.empty() && !loads_all) return;
    pipeline_.stages.push_back(
        MakeLoad(view_, definition_, common_.query, std::exchange(loads_, {}), loads_all));
  }

  void Add(std::unique_ptr<Stage> stage) {
    FlushLoads();
    pipeline_.stages.push_back(std::move(stage));
    keeps_rows_ = false;
  }

  Arguments args_;
  const Definition& definition_;
  const engine::View& view_;
  CommonOptions& common_;
  const bool is_exact_ = common_.query.is_exact;
  Pipeline pipeline_;
  std::vector<std::function<Status()>> steps_;
  std::vector<Loaded> loads_;                             // for the stage that is being made
  std::map<std::string, size_t, std::less<>> column_of_;  // of the first `named_columns_`
  size_t named_columns_ = 0;
  size_t first_columns_ = 0;           // those that come from the query
  std::map<size_t, size_t> field_of_;  // by column, if it holds an indexed field
  std::set<size_t> folded_;            // the columns with Loaded::folds_case
  // While the steps are delimited: no SORTBY has come since the query or the last GROUPBY, and the
  // first LIMIT among those steps.
  bool awaits_sort_ = common_.query.is_like_redis;
  std::optional<size_t> open_limit_;
  bool counts_filters_ = false;
  bool has_all_ = false;
  bool is_grouped_ = false;
  bool has_sorted_ = false;
  bool keeps_rows_ = true;                 // no stage since the query or the last SORTBY drops rows
  std::shared_ptr<uint64_t> sorted_rows_;  // of the last SORTBY, until MAX or LIMIT sets it
};

}  // namespace

Result<Pipeline> Pipeline::Parse(commands::Args args, const Definition& definition,
                                 const engine::View& view) {
  CommonOptions common{QueryOptions::For(view)};
  return ParseSteps(args.subspan(1), definition, view, &common, "", [&](Pipeline* pipeline) {
    Result<Query> query = common.Parse(args[0], definition);
    if (!query.ok()) return query.status();
    pipeline->request.query = std::move(*query);
    // redis-py names this costly scorer in every aggregation.
    pipeline->request.query.is_tf_idf &= pipeline->request.needs_scores;
    for (const Probe& probe : pipeline->request.query.probes) {
      if (!probe.name.empty()) pipeline->columns.push_back(probe.name);
    }
    if (pipeline->request.needs_scores) pipeline->columns.emplace_back("__score");
    return Status::Ok();
  });
}

Result<Pipeline> Pipeline::ParseSteps(commands::Args steps, const Definition& definition,
                                      const engine::View& view, CommonOptions* common,
                                      std::string_view own_option,
                                      const std::function<Status(Pipeline*)>& begin) {
  return PipelineParser(steps, definition, view, common).Run(own_option, begin);
}

}  // namespace metastore::search
