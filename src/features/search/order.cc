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
  const auto left = std::tie(a.term, a.key), right = std::tie(b.term, b.key);
  return descending && !a.term.empty() ? right < left : left < right;
}

void FirstInOrder::Offer(std::string_view key, const Document& document) {
  if (limit_ == 0) return;
  const Precedes precedes{order_.descending()};
  Hit hit{std::string(order_.TermOf(document)), std::string(key)};
  size_t replaced_bytes = 0;
  if (heap_.size() == limit_) {
    if (!precedes(hit, heap_.front())) return;
    replaced_bytes = MemoryBudget::kElementBytes + heap_[0].term.size() + heap_[0].key.size();
    std::ranges::pop_heap(heap_, precedes);
    heap_.pop_back();
  }
  const size_t bytes = MemoryBudget::kElementBytes + hit.term.size() + hit.key.size();
  MemoryBudget::Hold(bytes - std::min(bytes, replaced_bytes));
  heap_.push_back(std::move(hit));
  std::ranges::push_heap(heap_, precedes);
}

std::vector<std::string> FirstInOrder::TakeKeys(uint64_t offset,
                                                const std::function<void()>& step) {
  std::vector<std::string> keys;
  for (; heap_.size() > offset; heap_.pop_back()) {
    step();
    std::ranges::pop_heap(heap_, Precedes{order_.descending()});
    keys.push_back(std::move(heap_.back().key));
  }
  std::ranges::reverse(keys);
  return keys;
}

}  // namespace metastore::search
