#include "features/search/aggregate/stages.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "base/charged_bytes.h"
#include "base/memory_budget.h"

namespace metastore::search {
namespace {

// Numbers come before strings, and missing values and NaN last.
struct CellOrder {
  static size_t Rank(const Cell& styled) {
    const Cell& cell = ValueOf(styled);
    const auto* number = std::get_if<double>(&cell);
    return cell.index() == 0 || (number != nullptr && std::isnan(*number)) ? SIZE_MAX
                                                                           : cell.index();
  }
  bool operator()(const Cell& a, const Cell& b) const {
    return Rank(a) != Rank(b) ? Rank(a) < Rank(b) : Rank(a) != SIZE_MAX && ValueOf(a) < ValueOf(b);
  }
  bool operator()(const std::vector<Cell>& a, const std::vector<Cell>& b) const {
    return std::ranges::lexicographical_compare(a, b, *this);
  }
};

class MapStage final : public Stage {
 public:
  using Change = std::function<Result<bool>(Row*, const Pace&)>;
  explicit MapStage(Change change) : change_(std::move(change)) {}

  Status Push(Row row) override {
    const Result<bool> passes = change_(&row, *pace_);
    return passes.ok() && *passes ? Pass(std::move(row)) : passes.status();
  }

 private:
  const Change change_;
};

class SortStage final : public Stage {
 public:
  SortStage(SortOrder order, std::shared_ptr<const uint64_t> limit)
      : order_(std::move(order)), limit_(std::move(limit)) {}

  Status Push(Row row) override {
    for (const SortKey& key : order_.keys) (*pace_)(16 + StepsOf(row.cells[key.column]));
    bytes_ += row.bytes();
    if (bytes_ > held_bytes_) MemoryBudget::Hold(bytes_ - std::exchange(held_bytes_, bytes_));
    rows_.insert(std::move(row));
    if (rows_.size() > *limit_) bytes_ -= rows_.extract(std::prev(rows_.end())).value().bytes();
    return Status::Ok();
  }

  Status Finish() override {
    while (!rows_.empty()) {
      Row row = std::move(rows_.extract(rows_.begin()).value());
      row.cells.resize(row.cells.size() - order_.terms);
      RETURN_IF_ERROR(Pass(std::move(row)));
    }
    return Status::Ok();
  }

 private:
  struct Precedes {
    bool operator()(const Row& first, const Row& second) const {
      bool flips = false;
      for (const auto& [column, descending] : order->keys) {
        const Cell &a = first.cells[column], &b = second.cells[column];
        flips = descending && CellOrder::Rank(a) != SIZE_MAX && CellOrder::Rank(b) != SIZE_MAX;
        if (CellOrder()(a, b)) return !flips;
        if (CellOrder()(b, a)) return flips;
      }
      return order->ends_with_key && (flips ? second.key < first.key : first.key < second.key);
    }
    const SortOrder* order;
  };

  const SortOrder order_;
  const std::shared_ptr<const uint64_t> limit_;
  std::multiset<Row, Precedes> rows_{Precedes{&order_}};
  uint64_t bytes_ = 0;
  uint64_t held_bytes_ = 0;
};

struct Tally {
  void Add(Function function, const Cell& cell) {
    if (function == Function::kCountDistinct || function == Function::kToList) {
      if (!IsMissing(cell) && distinct.insert(GroupOf(cell)).second)
        MemoryBudget::HoldElement(BytesOf(cell));
    } else if (const std::optional<double> number = AsNumber(cell)) {
      value = count++ == 0                 ? *number
              : function == Function::kMin ? std::min(value, *number)
              : function == Function::kMax ? std::max(value, *number)
                                           : value + *number;
    }
  }

  Cell Total(Function function, bool is_exact) const {
    if (function == Function::kCount) return static_cast<double>(count);
    if (function == Function::kCountDistinct) return static_cast<double>(distinct.size());
    if (function == Function::kSum) return value;
    if (function == Function::kToList) {
      std::vector<std::string> list;
      for (const Cell& each : distinct) list.push_back(Shown(each, is_exact));
      return list;
    }
    if (count == 0) return {};
    return function == Function::kAverage ? value / static_cast<double>(count) : value;
  }

  uint64_t count = 0;
  double value = 0;
  std::set<Cell, CellOrder> distinct = {};
};

class GroupStage final : public Stage {
 public:
  GroupStage(std::vector<size_t> columns, std::vector<Reducer> reducers, bool is_exact)
      : columns_(std::move(columns)), reducers_(std::move(reducers)), is_exact_(is_exact) {}

  // A row with lists belongs to one group for each combination of their elements.
  Status Push(Row row) override {
    std::vector<size_t> places(columns_.size());
    for (bool has_more = true; has_more;) {
      AddToGroup(row, places);
      has_more = false;
      for (size_t i = 0; i < places.size() && !has_more; ++i) {
        const std::vector<std::string>* const list = ListIn(row.cells[columns_[i]]);
        has_more = list != nullptr && ++places[i] < list->size();
        if (!has_more) places[i] = 0;
      }
    }
    return Status::Ok();
  }

  Status Finish() override {
    while (!groups_.empty()) {
      const auto group = groups_.extract(groups_.begin());
      Row row{{}, std::move(group.key())};
      for (size_t i = 0; i < reducers_.size(); ++i) {
        row.cells.push_back(group.mapped()[i].Total(reducers_[i].function, is_exact_));
      }
      RETURN_IF_ERROR(Pass(std::move(row)));
    }
    return Status::Ok();
  }

 private:
  const std::vector<std::string>* ListIn(const Cell& cell) const {
    return is_exact_ ? std::get_if<std::vector<std::string>>(&cell) : nullptr;
  }

  void AddToGroup(const Row& row, std::span<const size_t> places) {
    (*pace_)(16 * (columns_.size() + reducers_.size()));
    Row named;
    size_t bytes = named.bytes() + reducers_.size() * charged_bytes::kTally;
    for (size_t i = 0; i < columns_.size(); ++i) {
      const std::vector<std::string>* const list = ListIn(row.cells[columns_[i]]);
      const Cell element = list != nullptr && !list->empty() ? Cell((*list)[places[i]]) : Cell();
      const Cell& cell = list != nullptr ? element : row.cells[columns_[i]];
      (*pace_)(StepsOf(cell));
      MemoryBudget::Require(bytes += BytesOf(cell));
      named.cells.push_back(GroupOf(cell));
    }
    const auto [group, is_new] = groups_.try_emplace(std::move(named.cells), reducers_.size());
    if (is_new) MemoryBudget::Hold(bytes);
    for (size_t i = 0; i < reducers_.size(); ++i) {
      const auto& [function, column] = reducers_[i];
      Tally& tally = group->second[i];
      if (function == Function::kCount) {
        tally.Add(function, 0.0);
        continue;
      }
      (*pace_)(StepsOf(row.cells[column]));
      const std::vector<std::string>* const list = ListIn(row.cells[column]);
      if (list == nullptr) tally.Add(function, row.cells[column]);
      for (size_t n = 0; list != nullptr && n < list->size(); ++n) tally.Add(function, (*list)[n]);
    }
  }

  const std::vector<size_t> columns_;
  const std::vector<Reducer> reducers_;
  const bool is_exact_;
  std::map<std::vector<Cell>, std::vector<Tally>, CellOrder> groups_;
};

}  // namespace

size_t Row::bytes() const {
  size_t sum = MemoryBudget::kElementBytes + charged_bytes::kAggregateRow + key.size();
  for (const Cell& cell : cells) sum += BytesOf(cell);
  for (const auto& [name, value] : others)
    sum += MemoryBudget::kElementBytes + name.size() + value.size();
  return sum;
}

std::unique_ptr<Stage> MakeMap(std::function<Result<bool>(Row* row, const Pace& pace)> change) {
  return std::make_unique<MapStage>(std::move(change));
}

std::unique_ptr<Stage> MakeSort(SortOrder order, std::shared_ptr<const uint64_t> limit) {
  return std::make_unique<SortStage>(std::move(order), std::move(limit));
}

std::unique_ptr<Stage> MakeGroup(std::vector<size_t> columns, std::vector<Reducer> reducers,
                                 bool is_exact) {
  return std::make_unique<GroupStage>(std::move(columns), std::move(reducers), is_exact);
}

}  // namespace metastore::search
