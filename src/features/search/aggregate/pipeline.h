// Pipeline: the arguments of FT.AGGREGATE, as a query and the stages that its matches pass.
#pragma once

#include <memory>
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

  // Passes the matches of `request` through the stages, and writes the reply unless that fails.
  Status Run(const engine::View& view, Matches matches, resp::Writer& reply);

  SearchRequest request;
  // A row begins with the named distances, and then the score if the request needs it.
  std::vector<std::unique_ptr<Stage>> stages;
  std::vector<std::string> columns;  // of the last stage's rows
  size_t group_columns = 0;          // so many of those are shown even if they are missing
  bool has_cursor = false;
};

}  // namespace metastore::search
