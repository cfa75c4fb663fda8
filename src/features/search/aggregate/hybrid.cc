#include "features/search/aggregate/hybrid.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <utility>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

constexpr uint64_t kDefaultRows = 10;
constexpr uint64_t kDefaultWindow = 20;

enum Score : uint8_t { kText, kVector, kFused };
using Scores = std::array<std::optional<double>, 3>;

class Hybrid {
 public:
  Hybrid(commands::Args args, const Definition& definition, const engine::View& view)
      : args_(args), definition_(definition), view_(view), common_{QueryOptions::For(view)} {
    common_.query.dialect = std::max<uint64_t>(common_.query.dialect, 2);
  }

  Status Run(const std::function<Result<Matches>(const SearchRequest&)>& ask, resp::Writer& reply) {
    RETURN_IF_ERROR(TakeQueries());
    RETURN_IF_ERROR(TakeCombination());
    // NOSORT leaves the order open, so the usual one serves.
    Result<Pipeline> pipeline =
        Pipeline::ParseSteps(args_.rest(), definition_, view_, &common_, "NOSORT",
                             [this](Pipeline* begun) { return NameColumns(begun); });
    if (!pipeline.ok()) return pipeline.status();
    // Unless they are given, both rankings are long enough to fill one page. They do not
    // depend on its offset, so that all pages are cut from the same merged ranking.
    const uint64_t page = std::clamp(pipeline->page_size.value_or(0), kDefaultRows, kMaxResults);
    const uint64_t window = window_.value_or(std::max({kDefaultWindow, page, k_.value_or(0)}));
    std::array<SearchRequest, 2> requests;
    RETURN_IF_ERROR(MakeQueries(radius_ ? window : std::min(window, k_.value_or(page)), requests));
    for (const Score score : {kVector, kText}) {
      SearchRequest& request = requests[score];
      request.count = window;
      request.needs_total = false;
      request.needs_scores = score == kText;
      request.limits = pipeline->request.limits;
      Result<Matches> matches = ask(request);
      if (!matches.ok()) return matches.status();
      Add(score, matches->page);
    }
    return Reply(*pipeline, reply);
  }

 private:
  Status Expect(std::string_view word) {
    if (args_.Skip(word)) return Status::Ok();
    return Refusal("ERR FT.HYBRID expects {} instead of {}", word, Quoted(args_.next()));
  }

  Status TakeQueries() {
    RETURN_IF_ERROR(Expect("SEARCH"));
    RETURN_IF_ERROR(args_.Take(&text_));
    for (bool has_more = true; has_more;) {
      const bool yields = args_.Skip("YIELD_SCORE_AS");
      has_more = yields || EqualsIgnoreCase(args_.next(), "SCORER");
      if (has_more)
        RETURN_IF_ERROR(yields ? args_.Take(&names_[kText]) : common_.Take(args_).status());
    }
    RETURN_IF_ERROR(Expect("VSIM"));
    std::string_view name;
    RETURN_IF_ERROR(args_.Take(&name));
    const std::optional<size_t> field =
        definition_.FindField(name.substr(name.starts_with('@') ? 1 : 0));
    if (!field || !definition_.FieldsOf(FieldType::kVector)[*field]) {
      return Refusal("ERR VSIM needs an indexed VECTOR field, not {}", Quoted(name));
    }
    field_ = *field;
    RETURN_IF_ERROR(args_.Take(&vector_));
    if (args_.SkipAny({"KNN", "RANGE"})) RETURN_IF_ERROR(TakeMethod(kVector));
    if (args_.Skip("FILTER")) RETURN_IF_ERROR(TakeFilter());
    return args_.Skip("YIELD_SCORE_AS") ? args_.Take(&names_[kVector]) : Status::Ok();
  }

  // `FILTER [count] query [option...]`. A number is a count if so many words follow it.
  Status TakeFilter() {
    if (!common_.query.is_like_redis) return args_.Take(&filter_);
    uint64_t count = 0;
    const bool is_counted = ParseUint64(args_.next(), &count) && count < args_.rest().size();
    commands::Args words;
    if (is_counted) RETURN_IF_ERROR(args_.TakeList(count, &words));
    if (is_counted && words.empty()) return Refusal("ERR FILTER needs a query");
    Arguments counted(words);
    Arguments& list = is_counted ? counted : args_;
    RETURN_IF_ERROR(list.Take(&filter_));
    // The first two tell Redis how to search, and do not change the matches.
    for (std::string_view ignored; list.SkipAny({"POLICY", "BATCH_SIZE", "YIELD_SCORE_AS"});) {
      RETURN_IF_ERROR(list.Take(list.option() == "YIELD_SCORE_AS" ? &names_[kVector] : &ignored));
    }
    return counted.empty() ? Status::Ok() : counted.Unknown();
  }

  Status TakeCombination() {
    if (args_.Skip("COMBINE")) {
      if (!args_.SkipAny({"RRF", "LINEAR"})) return Refusal("ERR COMBINE needs RRF or LINEAR");
      is_linear_ = args_.option() == "LINEAR";
      RETURN_IF_ERROR(TakeMethod(kFused));
    }
    return args_.Skip("YIELD_SCORE_AS") ? args_.Take(&names_[kFused]) : Status::Ok();
  }

  static Status TakeAmount(Arguments& list, double* amount) {
    std::string_view text;
    RETURN_IF_ERROR(list.Take(&text));
    if (ParseDouble(text, amount) && *amount >= 0 && !std::isinf(*amount)) return Status::Ok();
    return Refusal("ERR {} needs a number from 0 on, not {}", list.option(), Quoted(text));
  }

  // The counted options of KNN, RANGE, RRF or LINEAR. A count may also be left out.
  Status TakeMethod(Score score) {
    const std::string_view method = args_.option();
    commands::Args words;
    if (uint64_t count = 0; score == kVector || ParseUint64(args_.next(), &count))
      RETURN_IF_ERROR(args_.TakeList(kMaxFilters, &words));
    for (Arguments list(words); !list.empty();) RETURN_IF_ERROR(TakeOption(method, score, list));
    return method == "RANGE" && !radius_ ? Refusal("ERR RANGE needs RADIUS") : Status::Ok();
  }

  Status TakeOption(std::string_view method, Score score, Arguments& list) {
    const auto has = [&](std::string_view of, std::string_view option) {
      return method == of && list.Skip(option);
    };
    double ignored = 0;
    if (list.Skip("YIELD_SCORE_AS")) return list.Take(&names_[score]);
    if (has("KNN", "K")) return list.TakeNumber(kMaxResults, &k_.emplace());
    if (has("KNN", "EF_RUNTIME")) return list.TakeNumber(UINT32_MAX, &ef_.emplace());
    if (has("RANGE", "RADIUS")) return TakeAmount(list, &radius_.emplace());
    if (has("RANGE", "EPSILON")) return TakeAmount(list, &ignored);
    if (has("RRF", "CONSTANT")) return TakeAmount(list, &constant_);
    if (has("LINEAR", "ALPHA")) return TakeAmount(list, &weights_[kText]);
    if (has("LINEAR", "BETA")) return TakeAmount(list, &weights_[kVector]);
    if (score == kFused && list.Skip("WINDOW"))
      return list.TakeNumber(kMaxResults, &window_.emplace());
    return list.Unknown();
  }

  Status NameColumns(Pipeline* pipeline) const {
    if (pipeline->has_cursor || pipeline->request.needs_scores) {
      return Refusal("ERR the option {} of FT.HYBRID is not supported",
                     pipeline->has_cursor ? "WITHCURSOR" : "ADDSCORES");
    }
    pipeline->columns = {"__key", "__score"};
    pipeline->default_columns = pipeline->columns.size();
    for (const std::string_view name : names_) {
      if (definition_.FindField(name) || std::ranges::count(pipeline->columns, name) > 0) {
        return Refusal("ERR the name {} of YIELD_SCORE_AS is in use", Quoted(name));
      }
      if (!name.empty()) pipeline->columns.emplace_back(name);
    }
    return Status::Ok();
  }

  Status MakeQueries(uint64_t k, std::span<SearchRequest> requests) const {
    for (const Score score : {kText, kVector}) {
      Result<Query> query = common_.Parse(score == kText ? text_ : filter_, definition_);
      if (!query.ok()) return query.status();
      if (!query->probes.empty()) return Refusal("ERR in FT.HYBRID, only VSIM may have a vector");
      requests[score].query = std::move(*query);
    }
    // The vector is a parameter or, from some clients, the bytes themselves.
    std::string_view vector = vector_;
    const commands::Args parameters = common_.query.parameters;
    for (size_t i = 0; i < parameters.size() && vector_.starts_with('$'); i += 2) {
      if (parameters[i] == vector_.substr(1)) vector = parameters[i + 1];
    }
    const VectorSpec& spec = definition_.fields[field_].vector;
    if (vector_.starts_with('$') && vector == vector_ && vector.size() != spec.bytes()) {
      return Refusal("No such parameter {}", Quoted(vector_.substr(1)));
    }
    Query& query = requests[kVector].query;
    RETURN_IF_ERROR(AddProbe(definition_, field_, vector, &query));
    query.probes[0].radius = radius_.value_or(INFINITY);
    query.knn = {k, ef_.value_or(spec.ef_runtime)};
    return Status::Ok();
  }

  // For vectors of length 1, it is from 0 to 1.
  double Similarity(double distance) const {
    const bool is_gap = definition_.fields[field_].vector.metric == Metric::kL2;
    return is_gap ? 1 / (1 + distance) : 1 - distance / 2;
  }

  void Add(Score score, std::vector<Match>& ranking) {
    double rank = 0;
    for (Match& match : ranking) {
      MemoryBudget::HoldElement(sizeof(Scores) + match.key.size());
      Scores& scores = scores_[std::move(match.key)];
      const double own = score == kText ? match.score : Similarity(match.distances[0]);
      scores[score] = own;
      scores[kFused] = scores[kFused].value_or(0) +
                       (is_linear_ ? weights_[score] * own : 1 / (constant_ + ++rank));
    }
  }

  Status Reply(Pipeline& pipeline, resp::Writer& reply) const {
    std::vector<const std::pair<const std::string, Scores>*> ranking;
    for (const auto& each : scores_) ranking.push_back(&each);
    std::ranges::stable_sort(ranking, std::greater(),
                             [](auto* each) { return each->second[kFused]; });
    const auto row_of = [&](size_t rank) {
      const auto& [key, scores] = *ranking[rank];
      Row row{key, {key, *scores[kFused]}};
      for (const Score score : {kText, kVector, kFused}) {
        if (!names_[score].empty())
          row.cells.push_back(scores[score] ? Cell(*scores[score]) : Cell());
      }
      return row;
    };
    Result<std::vector<Row>> rows = pipeline.Feed(view_, ranking.size(), row_of, reply);
    if (!rows.ok()) return rows.status();
    if (!pipeline.page_size && rows->size() > kDefaultRows) rows->resize(kDefaultRows);
    reply.Map(4);
    reply.SimpleString("total_results");
    reply.Integer(static_cast<int64_t>(pipeline.CountAll(ranking.size())));
    reply.SimpleString("results");
    reply.Array(rows->size());
    for (Row& row : *rows) pipeline.WriteRow(row, reply);
    reply.SimpleString("warnings");
    reply.Array(0);
    // Clients require it, but a reply must not depend on the clock.
    reply.SimpleString("execution_time");
    reply.Double(0);
    return Status::Ok();
  }

  Arguments args_;
  const Definition& definition_;
  const engine::View& view_;
  CommonOptions common_;
  std::string_view text_;
  std::string_view filter_ = "*";
  std::string_view vector_;
  size_t field_ = 0;
  std::optional<uint64_t> k_, ef_, window_;
  std::optional<double> radius_;
  bool is_linear_ = false;
  double constant_ = 60;
  std::array<double, 2> weights_ = {0.3, 0.7};
  std::array<std::string_view, 3> names_;  // by Score
  std::map<std::string, Scores> scores_;   // by key
};

}  // namespace

Status RunHybrid(commands::Args args, const Definition& definition, const engine::View& view,
                 const std::function<Result<Matches>(const SearchRequest&)>& ask,
                 resp::Writer& reply) {
  return Hybrid(args, definition, view).Run(ask, reply);
}

}  // namespace metastore::search
