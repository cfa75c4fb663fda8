// The replies of FT.SEARCH and FT.INFO.
#pragma once

#include "commands/core/context.h"
#include "features/search/catalog.h"
#include "features/search/search_options.h"
#include "resp/writer.h"

namespace metastore::search {

// The matches were found in the context's View.
void WriteMatches(const commands::ReadContext& ctx, const Definition& definition,
                  const SearchOptions& options, const Matches& matches, resp::Writer& reply);

void WriteInfo(const engine::View& view, const Index& index, resp::Writer& reply);

}  // namespace metastore::search
