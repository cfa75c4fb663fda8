// FT.HYBRID: fuses the best matches of a text query and of a vector query into one ranking, which
// then passes the steps of a Pipeline.
//
//   arguments := SEARCH query [SCORER name] [YIELD_SCORE_AS name]
//                VSIM @field vector [(KNN | RANGE) count option*] [FILTER query] [YIELD_SCORE_AS
//                name] [COMBINE (RRF | LINEAR) count option*] [YIELD_SCORE_AS name] step*
#pragma once

#include <functional>

#include "features/search/aggregate/pipeline.h"

namespace metastore::search {

// Writes the reply unless it fails. `ask` answers each of the two queries.
Status RunHybrid(commands::Args args, const Definition& definition, const engine::View& view,
                 const std::function<Result<Matches>(const SearchRequest&)>& ask,
                 resp::Writer& reply);

}  // namespace metastore::search
