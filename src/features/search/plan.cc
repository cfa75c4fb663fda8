#include "features/search/plan.h"

#include <algorithm>
#include <utility>

namespace metastore::search {

using Kind = Condition::Kind;

std::vector<RankRange> RanksOf(const types::Tree& postings, const TermSet& terms) {
  std::vector<RankRange> ranges;
  for (const Interval& interval : terms.intervals()) {
    const RankRange range{postings.Rank(interval.low), postings.Rank(interval.end)};
    if (range.size() > 0) ranges.push_back(range);
  }
  return ranges;
}

uint64_t CountRows(const std::vector<RankRange>& ranges) {
  uint64_t rows = 0;
  for (const RankRange& range : ranges) rows += range.size();
  return rows;
}

Plan::Plan(const IndexTrees& trees, const Condition& query, bool may_lose_terms)
    : trees_(trees),
      may_lose_terms_(may_lose_terms),
      documents_(trees.documents().size()),
      condition_(Simplified(query)),
      candidates_(CandidatesOf(condition_)) {}

Condition Plan::Simplified(const Condition& condition) const {
  if (condition.operands.empty()) return condition;
  std::vector<Condition> operands;
  for (const Condition& operand : condition.operands) operands.push_back(Simplified(operand));
  if (condition.kind == Kind::kOr) return Condition::Or(std::move(operands));
  if (condition.kind == Kind::kAnd) return SimplifiedAnd(std::move(operands));
  // If every document has exactly one term in the field, a negation asks for the other terms.
  Condition& negated = operands[0];
  if (negated.kind == Kind::kTerms && !may_lose_terms_ && trees_.IsSingleValued(negated.field) &&
      trees_.postings(negated.field).size() == documents_) {
    return Condition::Terms(negated.field, negated.terms.Complement());
  }
  return Condition::Not(std::move(negated));
}

// A document's only term must satisfy all conditions on its field, such as both ends of a range.
// Their intersection is the complement of the union of their complements.
Condition Plan::SimplifiedAnd(std::vector<Condition> operands) const {
  std::vector<Condition> kept, excluded;
  for (Condition& operand : operands) {
    if (operand.kind == Kind::kTerms && trees_.IsSingleValued(operand.field)) {
      excluded.push_back(Condition::Terms(operand.field, operand.terms.Complement()));
    } else {
      kept.push_back(std::move(operand));
    }
  }
  UniteTerms(&excluded);
  for (const Condition& each : excluded) {
    kept.push_back(Condition::Terms(each.field, each.terms.Complement()));
  }
  return Condition::And(std::move(kept));
}

Candidates Plan::CandidatesOf(const Condition& condition) const {
  Candidates best{.rows = documents_, .all_documents = true};
  if (condition.has_terms()) {
    std::vector<RankRange> ranges = RanksOf(trees_.postings(condition.field), condition.terms);
    return {.rows = CountRows(ranges), .postings = {{&condition, std::move(ranges)}}};
  }
  if (condition.kind == Kind::kAnd) {
    for (const Condition& operand : condition.operands) {
      Candidates next = CandidatesOf(operand);
      if (next.rows < best.rows) best = std::move(next);
    }
  } else if (condition.kind == Kind::kOr) {
    Candidates united;
    for (const Condition& operand : condition.operands) {
      Candidates next = CandidatesOf(operand);
      united.rows += next.rows;
      if (united.rows >= documents_) return best;
      std::ranges::move(next.postings, std::back_inserter(united.postings));
    }
    return united;
  }
  return best;
}

bool Plan::ListsEachDocumentOnce(const Condition& condition) const {
  if (condition.kind != Kind::kTerms) return condition.kind == Kind::kAll;
  const std::vector<Interval>& intervals = condition.terms.intervals();
  const FieldType type = trees_.definition().fields[condition.field].type;
  return (intervals.size() == 1 && intervals[0].IsOneTerm(type)) ||
         trees_.IsSingleValued(condition.field);
}

std::optional<uint64_t> Plan::CountMatches() const {
  if (ListsEachDocumentOnce(condition_)) return candidates_.rows;
  if (condition_.kind == Kind::kNot && ListsEachDocumentOnce(condition_.operands[0])) {
    return documents_ - CandidatesOf(condition_.operands[0]).rows;
  }
  return std::nullopt;
}

}  // namespace metastore::search
