// The values in the rows of FT.AGGREGATE, and the expressions of APPLY and FILTER.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "features/search/query_parser.h"

namespace metastore::search {

// Missing, a number, a string, or the list of TOLIST.
using Cell = std::variant<std::monostate, double, std::string, std::vector<std::string>>;

std::optional<double> AsNumber(const Cell& cell);
// Empty for a missing value or a list.
std::string AsText(const Cell& cell);
bool IsTrue(const Cell& cell);
size_t BytesOf(const Cell& cell);
// The cost of copying it, reading it as a number, or finding its place among others.
inline uint64_t StepsOf(const Cell& cell) { return BytesOf(cell) / 8; }

class Expression {
 public:
  using FindColumn = std::function<Result<size_t>(std::string_view name)>;
  static Result<Expression> Parse(std::string_view text, const Definition& definition,
                                  const QueryOptions& options, const FindColumn& find_column);

  // Arithmetic on a missing value gives a missing value. On other strings than numbers, it fails.
  Result<Cell> Evaluate(std::span<const Cell> row, const Pace& pace) const;

 private:
  class Parser;
  enum class Op : uint8_t {
    kConstant,
    kColumn,
    kExists,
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
    size_t column = 0;
    Cell constant = {};
  };

  static Cell Compare(Op op, const Cell& a, const Cell& b);
  static Result<Cell> Compute(Op op, const Cell& a, const Cell& b);

  std::vector<Instruction> program_;  // in postfix order
};

}  // namespace metastore::search
