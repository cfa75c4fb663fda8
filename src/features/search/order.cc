#include "features/search/order.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/memory_budget.h"

namespace metastore::search {
namespace {

// Such as the two ends of a range, which some clients send as two conditions.
bool IsConjunctionOnOneField(const Condition& query) {
  return query.kind == Condition::Kind::kAnd &&
         std::ranges::all_of(query.operands, [&query](const Condition& each) {
           return each.kind == Condition::Kind::kTerms && each.field == query.operands[0].field;
         });
}

}  // namespace

Order::Order(const Condition& query, std::optional<SortBy> sort_by) {
  if (sort_by) {
    field_ = sort_by->field;
    descending_ = sort_by->descending;
  } else if (query.kind == Condition::Kind::kTerms) {
    field_ = query.field;
    query_ = &query;
  } else if (IsConjunctionOnOneField(query)) {
    field_ = query.operands[0].field;
  }
}

std::string_view Order::TermOf(const Document& document) const {
  if (query_ != nullptr) return query_->SmallestMatch(document).value_or("");
  std::string_view terms = field_ ? document.terms(*field_) : "";
  return terms.empty() ? terms : TakePart(&terms);
}

bool FirstInOrder::Precedes::operator()(const Hit& a, const Hit& b) const {
  if (a.term.empty() != b.term.empty()) return b.term.empty();
  const auto left = std::tie(a.term, a.match.key), right = std::tie(b.term, b.match.key);
  return descending && !a.term.empty() ? right < left : left < right;
}

size_t FirstInOrder::Hit::bytes() const {
  return MemoryBudget::kElementBytes + term.size() + match.key.size() +
         match.distances.size() * sizeof(double);
}

std::optional<std::string_view> FirstInOrder::LastTerm() const {
  if (heap_.empty() || heap_.size() < limit_) return std::nullopt;
  return heap_.front().term;
}

void FirstInOrder::Offer(std::string_view term, Match match) {
  if (limit_ == 0) return;
  Hit hit{std::string(term), std::move(match)};
  size_t replaced_bytes = 0;
  if (heap_.size() == limit_) {
    if (!precedes_(hit, heap_.front())) return;
    replaced_bytes = heap_.front().bytes();
    std::ranges::pop_heap(heap_, precedes_);
    heap_.pop_back();
  }
  MemoryBudget::Hold(hit.bytes() - std::min(hit.bytes(), replaced_bytes));
  heap_.push_back(std::move(hit));
  std::ranges::push_heap(heap_, precedes_);
}

std::vector<Match> FirstInOrder::Take(uint64_t offset, const std::function<void()>& step) {
  std::vector<Match> matches;
  for (; heap_.size() > offset; heap_.pop_back()) {
    step();
    std::ranges::pop_heap(heap_, precedes_);
    matches.push_back(std::move(heap_.back().match));
  }
  std::ranges::reverse(matches);
  return matches;
}

}  // namespace metastore::search
