// The steps of FT.AGGREGATE. Each passes rows on to the next, so only SORTBY, GROUPBY and the
// reply hold any.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "features/search/aggregate/expression.h"

namespace metastore::search {

struct Row {
  size_t bytes() const;

  std::string key;  // empty after GROUPBY
  std::vector<Cell> cells = {};
  std::vector<std::pair<std::string, std::string>> others = {};  // of LOAD *
};

class Stage {
 public:
  virtual ~Stage() = default;

  // `pace` must outlive it.
  void Connect(Stage* next, const Pace* pace) {
    next_ = next;
    pace_ = pace;
  }
  uint64_t passed() const { return passed_; }
  virtual Status Push(Row row) = 0;
  // After the last row. Stages are finished from the first to the last.
  virtual Status Finish() { return Status::Ok(); }

 protected:
  Status Pass(Row row) {
    ++passed_;
    (*pace_)(8 + row.cells.size());
    return next_->Push(std::move(row));
  }

  Stage* next_ = nullptr;
  const Pace* pace_ = nullptr;
  uint64_t passed_ = 0;
};

// Passes on the rows for which `change` returns true.
std::unique_ptr<Stage> MakeMap(std::function<Result<bool>(Row* row, const Pace& pace)> change);

struct SortKey {
  size_t column;
  bool descending;
};
struct SortOrder {
  std::vector<SortKey> keys = {};
  // Equal rows are ordered by Row::key, as in FT.SEARCH. Otherwise they stay in their order.
  bool ends_with_key = false;
  size_t terms = 0;  // so many last cells of a row are only for sorting, and are removed
};
// Keeps the first `*limit` rows. Missing values come last.
std::unique_ptr<Stage> MakeSort(SortOrder order, std::shared_ptr<const uint64_t> limit);

enum class Function : uint8_t {
  kCount,
  kCountDistinct,
  kSum,
  kMin,
  kMax,
  kAverage,
  kToList,
  kDeviation,
  kQuantile,
  kFirstValue
};
inline constexpr std::string_view kFunctionNames[] = {
    "COUNT", "COUNT_DISTINCT", "SUM",    "MIN",      "MAX",
    "AVG",   "TOLIST",         "STDDEV", "QUANTILE", "FIRST_VALUE"};
struct Reducer {
  Function function = Function::kCount;
  size_t column = 0;
  double share = 0;               // of QUANTILE
  std::optional<size_t> by = {};  // the column that orders FIRST_VALUE
  bool descending = false;
};
// Its rows have the values of `columns`, and then those of the reducers.
std::unique_ptr<Stage> MakeGroup(std::vector<size_t> columns, std::vector<Reducer> reducers,
                                 Digits digits);

}  // namespace metastore::search
