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
  bool is_distance = false;  // then `field` is the position of a probe
};

struct Match {
  std::string key;
  double score = 0;
  std::vector<double> distances = {};  // by probe; NaN if it has none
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

// Keeps the first `limit` matches in the order of their terms, among those that it is offered.
class FirstInOrder {
 public:
  FirstInOrder(bool descending, uint64_t limit) : precedes_{descending}, limit_(limit) {}

  // The term of the last one, once there are `limit`.
  std::optional<std::string_view> LastTerm() const;
  void Offer(std::string_view term, Match match);
  // In order, without the first `offset`. `step` is called for each, and may pause or throw.
  std::vector<Match> Take(uint64_t offset, const std::function<void()>& step);

 private:
  struct Hit {
    size_t bytes() const;

    std::string term;
    Match match;
  };
  struct Precedes {
    bool operator()(const Hit& a, const Hit& b) const;
    bool descending;
  };

  const Precedes precedes_;
  const uint64_t limit_;
  std::vector<Hit> heap_;  // the last in order is on top
};

}  // namespace metastore::search
