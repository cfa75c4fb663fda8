// The expressions of APPLY and FILTER.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "features/search/aggregate/functions.h"
#include "features/search/query_parser.h"

namespace metastore::search {

class Expression {
 public:
  using FindColumn = std::function<Result<size_t>(std::string_view name)>;
  static Result<Expression> Parse(std::string_view text, const Definition& definition,
                                  const QueryOptions& options, const FindColumn& find_column);

  // Arithmetic on a missing value gives a missing value. On other strings than numbers, it fails.
  // So does any computation with a path that has several values.
  Result<Cell> Evaluate(std::span<const Cell> row, const Pace& pace) const;

 private:
  class Parser;
  enum class Op : uint8_t {
    kConstant,
    kColumn,
    kExists,
    kCall,
    kNot,
    kNegate,
    kOr,
    kAnd,
    kEqual,
    kUnequal,
    kAtMost,
    kAtLeast,
    kLess,
    kGreater,
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    kPower
  };
  struct Instruction {
    Op op;
    size_t column = 0;  // of kCall, the number of arguments
    Cell constant = {};
    const Builtin* function = nullptr;
  };

  Cell Compare(Op op, const Cell& a, const Cell& b) const;
  Result<Cell> Compute(Op op, const Cell& a, const Cell& b) const;

  std::vector<Instruction> program_;  // in postfix order
  Digits digits_ = Digits::kAll;      // which it is with QueryOptions::keeps_values
};

}  // namespace metastore::search
