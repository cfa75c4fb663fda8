// Order: the order of a query's results. It depends only on the request and never on the plan, so
// consecutive pages fit together.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "features/search/condition.h"

namespace metastore::search {

struct SortBy {
  size_t field = 0;
  bool descending = false;
};

// Documents are ordered by a term of one field and then by key. Those without a term follow, by
// ascending key. Without a field, no document has a term.
class Order {
 public:
  // Without SORTBY, it is the order in which the index lists the query's matches, if there is one.
  // The query must outlive it.
  Order(const Condition& query, std::optional<SortBy> sort_by);

  std::optional<size_t> field() const { return field_; }
  bool descending() const { return descending_; }
  // Whether a document's term is its smallest match of the query, instead of its first value.
  bool follows_query() const { return query_ != nullptr; }
  // Empty if it has none.
  std::string_view TermOf(const Document& document) const;

 private:
  std::optional<size_t> field_;
  bool descending_ = false;
  const Condition* query_ = nullptr;
};

// Keeps the first `limit` documents of an Order, among those that it is offered.
class FirstInOrder {
 public:
  FirstInOrder(const Order& order, uint64_t limit) : order_(order), limit_(limit) {}

  void Offer(std::string_view key, const Document& document);
  // In order, without the first `offset`. `step` is called for each key, and may pause or throw.
  std::vector<std::string> TakeKeys(uint64_t offset, const std::function<void()>& step);

 private:
  struct Hit {
    std::string term;
    std::string key;
  };
  struct Precedes {
    bool operator()(const Hit& a, const Hit& b) const;
    bool descending;
  };

  const Order& order_;
  const uint64_t limit_;
  std::vector<Hit> heap_;  // the last in order is on top
};

}  // namespace metastore::search
