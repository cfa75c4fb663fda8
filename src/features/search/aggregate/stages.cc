#include "features/search/aggregate/stages.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "base/charged_bytes.h"
#include "base/memory_budget.h"

namespace metastore::search {
namespace {

// Numbers come first, then booleans and strings, and missing values and NaN last.
struct CellOrder {
  static size_t Rank(const Cell& styled) {
    const Cell& cell = ValueOf(styled);
    const auto* number = std::get_if<double>(&cell);
    return cell.index() == 0 || (number != nullptr && std::isnan(*number))
               ? SIZE_MAX
               : 2 * cell.index() + (IsBoolean(styled) ? 1 : 0);
  }
  bool operator()(const Cell& a, const Cell& b) const {
    const size_t rank = Rank(a), other = Rank(b);
    if (rank != other || rank == SIZE_MAX) return rank < other;
    return std::holds_alternative<double>(ValueOf(a)) ? std::is_lt(CompareNumbers(a, b))
                                                      : ValueOf(a) < ValueOf(b);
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
  void Add(Function function, const Cell& cell, Digits digits) {
    using enum Function;
    if (function == kCountDistinct || function == kToList) {
      if (!IsMissing(cell) && distinct.insert(GroupOf(cell)).second)
        MemoryBudget::HoldElement(BytesOf(cell));
    } else if (const std::optional<double> number = AsNumber(cell)) {
      if (function == kDeviation) {
        // Welford's method: `value` is the mean so far.
        const double step = *number - value;
        value += step / static_cast<double>(++count);
        squares += step * (*number - value);
        return;
      }
      value = count++ == 0       ? *number
              : function == kMin ? std::min(value, *number)
              : function == kMax ? std::max(value, *number)
                                 : value + *number;
      // These three give one of the numbers, with its text.
      const bool is_extreme =
          digits == Digits::kAll && (function == kMin || function == kMax) && value == *number &&
          (kept.empty() || std::is_lt(function == kMin ? CompareNumbers(cell, kept[0])
                                                       : CompareNumbers(kept[0], cell)));
      if (!is_extreme && function != kQuantile) return;
      Cell spelled = IsBoolean(cell) ? *number : Spelled(*number, AsText(cell, digits));
      Keep(is_extreme ? 0 : kept.size(), std::move(spelled));
    }
  }

  // Rows without a value in `by` come last, and the earlier of two equal ones first.
  void AddFirst(const Reducer& reducer, const Row& row) {
    const Cell none;
    const Cell& key = reducer.by ? row.cells[*reducer.by] : none;
    if (!kept.empty()) {
      const bool flips = reducer.descending &&
                         std::max(CellOrder::Rank(key), CellOrder::Rank(kept[1])) != SIZE_MAX;
      if (!(flips ? CellOrder()(kept[1], key) : CellOrder()(key, kept[1]))) return;
    }
    Keep(0, row.cells[reducer.column]);
    Keep(1, key);
  }

  void Keep(size_t place, Cell cell) {
    const size_t replaced = place < kept.size() ? BytesOf(kept[place]) : 0;
    MemoryBudget::Hold(2 * (BytesOf(cell) - std::min(BytesOf(cell), replaced)));
    kept.resize(std::max(kept.size(), place + 1));
    kept[place] = std::move(cell);
  }

  Cell Total(const Reducer& reducer, Digits digits) {
    const Function function = reducer.function;
    const auto all = static_cast<double>(count);
    if (function == Function::kCount) return all;
    if (function == Function::kCountDistinct) return static_cast<double>(distinct.size());
    if (function == Function::kSum) return value;
    if (function == Function::kToList) {
      std::vector<std::string> list;
      for (const Cell& each : distinct) list.push_back(Shown(each, digits));
      return list;
    }
    if (function == Function::kQuantile && count > 0) {
      std::ranges::stable_sort(kept, CellOrder());
      // The nearest rank. The factor undoes rounding, by which 0.07 * 100 exceeds 7.
      return kept[static_cast<size_t>(std::max(std::ceil(reducer.share * all * (1 - 1e-15)), 1.0)) -
                  1];
    }
    if (!kept.empty()) return kept[0];
    if (count == 0) return {};
    if (function == Function::kDeviation) return count == 1 ? 0 : std::sqrt(squares / (all - 1));
    return function == Function::kAverage ? value / all : value;
  }

  uint64_t count = 0;
  double value = 0;
  double squares = 0;
  std::set<Cell, CellOrder> distinct = {};
  std::vector<Cell> kept = {};
};

class GroupStage final : public Stage {
 public:
  GroupStage(std::vector<size_t> columns, std::vector<Reducer> reducers, Digits digits)
      : columns_(std::move(columns)), reducers_(std::move(reducers)), digits_(digits) {}

  // A row with lists or several values belongs to one group for each combination of their elements.
  Status Push(Row row) override {
    std::vector<size_t> places(columns_.size());
    for (bool has_more = true; has_more;) {
      AddToGroup(row, places);
      has_more = false;
      for (size_t i = 0; i < places.size() && !has_more; ++i) {
        has_more = ++places[i] < CountIn(row.cells[columns_[i]]);
        if (!has_more) places[i] = 0;
      }
    }
    return Status::Ok();
  }

  Status Finish() override {
    while (!groups_.empty()) {
      auto group = groups_.extract(groups_.begin());
      Row row{{}, std::move(group.key())};
      for (size_t i = 0; i < reducers_.size(); ++i) {
        row.cells.push_back(group.mapped()[i].Total(reducers_[i], digits_));
      }
      RETURN_IF_ERROR(Pass(std::move(row)));
    }
    return Status::Ok();
  }

 private:
  const std::vector<std::string>* ListIn(const Cell& cell) const {
    return digits_ != Digits::kTwelve ? std::get_if<std::vector<std::string>>(&cell) : nullptr;
  }
  size_t CountIn(const Cell& cell) const {
    if (const auto* list = ListIn(cell)) return list->size();
    return StyleOf(cell) ? std::max<size_t>(StyleOf(cell)->several.size(), 1) : 1;
  }
  // The result may be `spare`.
  const Cell& ElementOf(const Cell& cell, size_t place, Cell* spare) const {
    if (const auto* list = ListIn(cell))
      return *spare = list->empty() ? Cell() : Cell((*list)[place]);
    return CountIn(cell) > 1 ? StyleOf(cell)->several[place] : cell;
  }

  void AddToGroup(const Row& row, std::span<const size_t> places) {
    (*pace_)(16 * (columns_.size() + reducers_.size()));
    Row named;
    Cell spare;
    size_t bytes = named.bytes() + reducers_.size() * charged_bytes::kTally;
    for (size_t i = 0; i < columns_.size(); ++i) {
      const Cell& cell = ElementOf(row.cells[columns_[i]], places[i], &spare);
      (*pace_)(StepsOf(cell));
      MemoryBudget::Require(bytes += BytesOf(cell));
      named.cells.push_back(GroupOf(cell));
    }
    const auto [group, is_new] = groups_.try_emplace(std::move(named.cells), reducers_.size());
    if (is_new) MemoryBudget::Hold(bytes);
    for (size_t i = 0; i < reducers_.size(); ++i) {
      const Reducer& reducer = reducers_[i];
      Tally& tally = group->second[i];
      if (reducer.function == Function::kCount) {
        ++tally.count;
        continue;
      }
      const Cell& cell = row.cells[reducer.column];
      (*pace_)(StepsOf(cell) + (reducer.by ? StepsOf(row.cells[*reducer.by]) : 0));
      if (reducer.function == Function::kFirstValue) {
        tally.AddFirst(reducer, row);
        continue;
      }
      for (size_t n = 0; n < CountIn(cell); ++n)
        tally.Add(reducer.function, ElementOf(cell, n, &spare), digits_);
    }
  }

  const std::vector<size_t> columns_;
  const std::vector<Reducer> reducers_;
  const Digits digits_;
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
                                 Digits digits) {
  return std::make_unique<GroupStage>(std::move(columns), std::move(reducers), digits);
}

}  // namespace metastore::search
