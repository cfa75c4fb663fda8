// The arguments of FT.AGGREGATE. The options may follow the steps that depend on them, so the steps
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
  PipelineParser(commands::Args args, const Definition& definition, const engine::View& view)
      : text_(args[0]), args_(args.subspan(1)), definition_(definition), view_(view) {}

  Result<Pipeline> Run() {
    SearchRequest& request = pipeline_.request;
    request.limits = SearchLimits::For(view_);
    request.count = request.limits.candidates;
    common_.query.rule_set = commands::RuleSetOf(view_);
    while (!args_.empty()) RETURN_IF_ERROR(TakeOption());
    Result<Query> query = common_.Parse(text_, definition_);
    if (!query.ok()) return query.status();
    request.query = std::move(*query);
    for (const Probe& probe : request.query.probes) {
      if (!probe.name.empty()) pipeline_.columns.push_back(probe.name);
    }
    if (request.needs_scores) pipeline_.columns.emplace_back("__score");
    for (const std::function<Status()>& step : steps_) RETURN_IF_ERROR(step());
    return std::move(pipeline_);
  }

 private:
  struct NamedReducer {
    Function function;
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
    if (args_.SkipAny({"WITHCOUNT", "WITHOUTCOUNT"})) return Status::Ok();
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
      for (Arguments list(words); !list.empty();) {
        std::string_view identifier;
        RETURN_IF_ERROR(list.Take(&identifier));
        std::string_view name = Bare(identifier);
        if (list.Skip("AS")) RETURN_IF_ERROR(list.Take(&name));
        if (const auto column = FindOwn(Bare(identifier)); column && name == Bare(identifier))
          continue;
        RETURN_IF_ERROR(Load(name, Bare(identifier)).status());
      }
      has_all_ |= loads_all;
      FlushLoads(loads_all);
      return Status::Ok();
    });
  }

  Status TakeReducer(NamedReducer* reducer) {
    const auto* known =
        std::ranges::find_if(kFunctionNames, [this](auto name) { return args_.Skip(name); });
    if (known == std::end(kFunctionNames))
      return Refusal("ERR the reducer {} is not supported", Quoted(args_.next()));
    reducer->function = static_cast<Function>(known - kFunctionNames);
    const size_t count = reducer->function == Function::kCount ? 0 : 1;
    if (!args_.TakeList(count, &reducer->args).ok() || reducer->args.size() != count) {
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
    for (const auto& [function, args, name] : named) {
      reducers.push_back({function});
      const std::string_view field = args.empty() ? "" : Bare(args[0]);
      if (!args.empty()) RETURN_IF_ERROR(Find(field, &reducers.back().column));
      const std::string_view word = kFunctionNames[static_cast<int>(function)];
      names.push_back(name.empty() ? Folded(fmt::format("__generated_alias{}{}", word, field))
                                   : std::string(name));
    }
    Add(MakeGroup(std::move(columns), std::move(reducers)));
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
    return Later([this, words, max] {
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
      Add(MakeSort(std::move(keys), limit));
      sorted_rows_ = max > 0 ? nullptr : limit;
      keeps_rows_ = has_sorted_ = true;
      return Status::Ok();
    });
  }

  Status TakeExpression() {
    const bool is_filter = args_.option() == "FILTER";
    std::string_view text;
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
    const Result<size_t> target = name ? Claim(*name) : Result<size_t>(SIZE_MAX);
    if (!target.ok()) return target.status();
    const bool kept_rows = keeps_rows_;
    Add(MakeMap([expression = std::move(*parsed), column = *target](
                    Row* row, const Pace& pace) -> Result<bool> {
      Result<Cell> value = expression.Evaluate(row->cells, pace);
      if (!value.ok()) return value.status();
      if (column == SIZE_MAX) return IsTrue(*value);
      row->cells.resize(std::max(row->cells.size(), column + 1));
      row->cells[column] = std::move(*value);
      pace(row->cells.size() + row->others.size());
      MemoryBudget::Require(row->bytes());
      return true;
    }));
    keeps_rows_ = kept_rows && name;
    return Status::Ok();
  }

  Status TakeLimit() {
    uint64_t offset = 0, count = 0;
    RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &offset));
    RETURN_IF_ERROR(args_.TakeNumber(INT64_MAX, &count));
    return Later([=, this] {
      // The stage before need not produce the rows after the end.
      const bool follows_query = keeps_rows_ && !has_sorted_;
      if (follows_query)
        pipeline_.request.count = std::min(pipeline_.request.count, offset + count);
      if (sorted_rows_ != nullptr) *sorted_rows_ = keeps_rows_ ? offset + count : UINT64_MAX;
      sorted_rows_ = nullptr;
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
    if (const std::optional<size_t> column = FindOwn(name)) return *column;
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
    const std::optional<size_t> field = definition_.FindField(identifier);
    Result<size_t> column = Claim(name);
    if (column.ok()) {
      loads_.push_back({std::move(*source), *column,
                        field && definition_.fields[*field].type == FieldType::kNumeric});
    }
    return column;
  }

  // The column that a step reads. An indexed field is loaded first.
  Status Find(std::string_view name, size_t* column) {
    const bool can_load =
        !is_grouped_ && (has_all_ || name == "__key" || definition_.FindField(name));
    const std::optional<size_t> own = FindOwn(name);
    if (!own && !can_load) return Refusal("ERR Property {} not loaded nor in schema", Quoted(name));
    const Result<size_t> found = own ? *own : Load(name, name);
    if (found.ok()) *column = *found;
    return found.status();
  }

  void FlushLoads(bool loads_all = false) {
    if (loads_.empty() && !loads_all) return;
    pipeline_.stages.push_back(
        MakeLoad(view_, definition_, common_.query.dialect, std::exchange(loads_, {}), loads_all));
  }

  void Add(std::unique_ptr<Stage> stage) {
    FlushLoads();
    pipeline_.stages.push_back(std::move(stage));
    keeps_rows_ = false;
  }

  const std::string_view text_;
  Arguments args_;
  const Definition& definition_;
  const engine::View& view_;
  CommonOptions common_;
  Pipeline pipeline_;
  std::vector<std::function<Status()>> steps_;
  std::vector<Loaded> loads_;                             // for the stage that is being made
  std::map<std::string, size_t, std::less<>> column_of_;  // of the first `named_columns_`
  size_t named_columns_ = 0;
  bool has_all_ = false;
  bool is_grouped_ = false;
  bool has_sorted_ = false;
  bool keeps_rows_ = true;                 // no stage since the query or the last SORTBY drops rows
  std::shared_ptr<uint64_t> sorted_rows_;  // of the last SORTBY, until MAX or LIMIT sets it
};

}  // namespace

Result<Pipeline> Pipeline::Parse(commands::Args args, const Definition& definition,
                                 const engine::View& view) {
  return PipelineParser(args, definition, view).Run();
}

}  // namespace metastore::search
