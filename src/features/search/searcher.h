// Finds a page of a query's matches and their total, in one of two ways:
//
// - If the trees' counts or the postings (posting_table.h) give the total, it walks the index in
//   the order of the results and stops at the end of the page. It skips the offset by rank where
//   every row is a match.
// - Otherwise it tests each candidate of the most selective condition, and keeps the first ones.
//
// Queries with words or vectors take a third way (content_searcher.cc).
//
// The rows of an index ignore time. A document with a passed expiry time is therefore read again
// from its key, and so are the keys that a build has not reached.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "engine/core/view.h"
#include "features/search/catalog.h"
#include "features/search/order.h"
#include "features/search/query.h"

namespace metastore::search {

// Scripts can query, so these are constants of the state machine.
struct SearchLimits {
  // A query outside apply holds up nobody, so it may read a larger database during a build.
  static SearchLimits For(const engine::View& view) {
    return view.in_apply() ? SearchLimits() : SearchLimits{2'000'000, 400'000'000, 5'000'000};
  }

  uint64_t candidates = 2'000'000;
  uint64_t steps = 80'000'000;  // as scripts count them
  uint64_t unvisited_keys = 250'000;
};

struct SearchRequest {
  Query query = {};
  std::optional<SortBy> sort_by = {};
  uint64_t offset = 0;  // at most INT64_MAX, like `count`
  uint64_t count = 10;
  bool needs_total = true;  // if not, it need only reach to the end of the page
  bool needs_scores = false;
  SearchLimits limits = {};
};

struct Matches {
  uint64_t total = 0;
  std::vector<Match> page = {};
};

// The result is complete, or an error names the limit. `step` is called for each row that is
// examined, and may pause or throw.
Result<Matches> FindMatches(const engine::View& view, const Index& index,
                            const SearchRequest& request, const std::function<void()>& step);

// For FindMatches.
Result<Matches> FindContentMatches(const engine::View& view, const Index& index,
                                   const SearchRequest& request, const std::function<void()>& step);

}  // namespace metastore::search
