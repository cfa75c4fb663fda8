// The replies of FT.SEARCH and FT.INFO, and the parts that FT.AGGREGATE shares.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "commands/core/context.h"
#include "features/json/value.h"
#include "features/search/catalog.h"
#include "features/search/search_options.h"
#include "resp/writer.h"

namespace metastore::search {

// The matches were found in the context's View.
void WriteMatches(const commands::ReadContext& ctx, const Definition& definition,
                  const SearchOptions& options, const Matches& matches, resp::Writer& reply);

void WriteInfo(const engine::View& view, const Index& index, resp::Writer& reply);

// A distance or a computed number.
std::string NumberText(double number, Digits digits = Digits::kAll);
// From this dialect on, a path returns the array of all its matches instead of the first.
inline constexpr uint64_t kArrayDialect = 3;
// What a reply shows for a JSON path. None if nothing matches. Sets `is_null` if that is a null.
std::optional<std::string> TextAt(const json::Path& path, const json::Value& root, uint64_t dialect,
                                  bool* is_null);
// The map of RESP3. `write_results` writes the array of results.
void WriteResultMap(uint64_t total, const std::function<void()>& write_results,
                    resp::Writer& reply);

}  // namespace metastore::search
