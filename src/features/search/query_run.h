// QueryRun: what all ways of answering a query share. It reads an index within the query's limits.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "engine/core/metered_view.h"
#include "features/search/extractor.h"
#include "features/search/plan.h"
#include "features/search/searcher.h"

namespace metastore::search {

class QueryRun {
 public:
  // All must outlive it.
  QueryRun(const engine::View& view, const Index& index, const SearchRequest& request,
           const std::function<void()>& step);

  uint64_t steps() const { return view_.script_steps(); }

 protected:
  // Precedes the work on each row. False: the query is over its limit.
  bool Step();
  // The error for that.
  Status OverLimit(std::optional<uint64_t> build_cursor) const;

  Document Stored(std::string_view key) const;
  bool Satisfies(const Document& document) const;
  const Extractor& extractor();
  // The key as it is now, if it satisfies the condition. Throws LimitReached if it is too large.
  std::optional<Document> MatchFromKey(std::string_view key);
  std::optional<Document> MatchFromKey(std::string_view key, const types::Header& header);
  // The term by which the key is sorted, if `stored` is that of its row.
  std::string WholeTerm(std::string_view key, std::string_view stored);
  // Whether the postings may have this term of SORTBY in the wrong place.
  bool IsOrderUnknown(std::string_view term) const;
  std::string_view TermIn(size_t field, std::string_view posting) const {
    return LeadingTerm(index_.definition.fields[field].type, posting);
  }

  // These two return false if the query is over a limit. The first visits each of the plan's
  // candidates as it is stored, and the second the matches that a build has not reached.
  using Visit = std::function<void(std::string_view key, Document document)>;
  bool VisitCandidates(const Visit& visit);
  bool VisitUnbuilt(uint64_t cursor, const Visit& visit);

  const engine::MeteredView view_;
  const Index& index_;
  const SearchRequest& request_;
  const Condition& condition_;
  const IndexTrees trees_;
  const uint64_t due_;
  const Plan plan_;
  const std::function<void()>& step_;

 private:
  bool VisitPostings(std::span<const Postings> lists, const Visit& visit);

  std::string_view ShortenedStartOf(std::string_view term) const;

  const uint64_t nodes_;
  std::optional<Extractor> extractor_;
  uint64_t rows_ = 0;
};

}  // namespace metastore::search
