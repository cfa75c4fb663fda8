// Pipeline: the steps of FT.AGGREGATE or FT.HYBRID, as the stages that the matches of a query pass.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "features/search/aggregate/stages.h"
#include "features/search/search_options.h"
#include "resp/writer.h"

namespace metastore::search {

inline constexpr size_t kMaxColumns = 1024;
inline constexpr size_t kMaxStages = 64;

struct Pipeline {
  // `args` begin with the query. It borrows from them, the definition and the View.
  static Result<Pipeline> Parse(commands::Args args, const Definition& definition,
                                const engine::View& view);
  // The same for steps and options without a query. Once `common` is complete, `begin` names the
  // first columns. The word `own_option` is passed.
  static Result<Pipeline> ParseSteps(commands::Args steps, const Definition& definition,
                                     const engine::View& view, CommonOptions* common,
                                     std::string_view own_option,
                                     const std::function<Status(Pipeline*)>& begin);

  // Passes the matches of `request` through the stages, and writes the reply unless that fails.
  Status Run(const engine::View& view, Matches matches, resp::Writer& reply);

  // The parts of Run. Feed passes the rows that `next` makes through the stages.
  Result<std::vector<Row>> Feed(const engine::View& view, size_t count,
                                const std::function<Row(size_t)>& next, resp::Writer& reply);
  // The rows that there would be without the last LIMIT and MAX.
  uint64_t CountAll(uint64_t matches) const { return counted ? counted->passed() : matches; }
  void WriteRow(Row& row, resp::Writer& reply) const;

  SearchRequest request;
  // A row begins with the named distances, and then the score if the request needs it.
  std::vector<std::unique_ptr<Stage>> stages;
  const Stage* counted = nullptr;    // the last FILTER or GROUPBY
  std::vector<std::string> columns;  // of the last stage's rows
  size_t group_columns = 0;          // so many of those are shown even if they are missing
  size_t default_columns = 0;        // so many are hidden by a LOAD that does not name them
  std::set<size_t> hidden;
  std::optional<uint64_t> page_size;  // of the last LIMIT or MAX
  Digits digits = Digits::kAll;
  bool counts_all = false;
  bool has_cursor = false;
};

}  // namespace metastore::search
