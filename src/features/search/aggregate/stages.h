// The steps of FT.AGGREGATE. Each passes rows on to the next, so only SORTBY, GROUPBY and the
// reply hold any.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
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
  virtual Status Push(Row row) = 0;
  // After the last row. Stages are finished from the first to the last.
  virtual Status Finish() { return Status::Ok(); }

 protected:
  Status Pass(Row row) {
    (*pace_)(8 + row.cells.size());
    return next_->Push(std::move(row));
  }

  Stage* next_ = nullptr;
  const Pace* pace_ = nullptr;
};

// Passes on the rows for which `change` returns true.
std::unique_ptr<Stage> MakeMap(std::function<Result<bool>(Row* row, const Pace& pace)> change);

struct SortKey {
  size_t column;
  bool descending;
};
// Keeps the first `*limit` rows. Missing values come last, and equal rows stay in their order.
std::unique_ptr<Stage> MakeSort(std::vector<SortKey> keys, std::shared_ptr<const uint64_t> limit);

enum class Function : uint8_t { kCount, kCountDistinct, kSum, kMin, kMax, kAverage, kToList };
inline constexpr std::string_view kFunctionNames[] = {
    "COUNT", "COUNT_DISTINCT", "SUM", "MIN", "MAX", "AVG", "TOLIST"};
struct Reducer {
  Function function;
  size_t column = 0;
};
// Its rows have the values of `columns`, and then those of the reducers.
std::unique_ptr<Stage> MakeGroup(std::vector<size_t> columns, std::vector<Reducer> reducers);

}  // namespace metastore::search
