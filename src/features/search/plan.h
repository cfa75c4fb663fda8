// Plan: what the counts of an index's trees say about a query, before any document is read. It
// describes the stored rows, and knows nothing of expiry or of keys that a build has not reached.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "features/search/condition.h"
#include "features/search/index_trees.h"

namespace metastore::search {

std::vector<RankRange> RanksOf(const types::Tree& postings, const TermSet& terms);
uint64_t CountRows(const std::vector<RankRange>& ranges);

// The postings of the terms of one condition.
struct Postings {
  const Condition* condition;
  std::vector<RankRange> ranges;
};

// Rows that lead to every match, and perhaps to other documents.
struct Candidates {
  uint64_t rows = 0;
  bool all_documents = false;
  std::vector<Postings> postings = {};  // otherwise
};

class Plan {
 public:
  // `may_lose_terms`: some documents have fields that have expired since their rows were written.
  Plan(const IndexTrees& trees, const Condition& query, bool may_lose_terms);
  Plan(const Plan&) = delete;
  Plan& operator=(const Plan&) = delete;

  // Equivalent to the query for the documents of the index.
  const Condition& condition() const { return condition_; }
  // Those of the most selective condition.
  const Candidates& candidates() const { return candidates_; }
  // The number of stored documents that match, if the trees' counts give it.
  std::optional<uint64_t> CountMatches() const;
  bool ListsEachDocumentOnce(const Condition& condition) const;

 private:
  Condition Simplified(const Condition& condition) const;
  Condition SimplifiedAnd(std::vector<Condition> operands) const;
  Candidates CandidatesOf(const Condition& condition) const;

  const IndexTrees& trees_;
  const bool may_lose_terms_;
  const uint64_t documents_;
  const Condition condition_;
  const Candidates candidates_;  // points into condition_
};

}  // namespace metastore::search
