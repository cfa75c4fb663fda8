#include "features/search/aggregate/expression.h"

#include <cmath>
#include <compare>
#include <utility>

#include "base/algorithms/elementary.h"
#include "base/memory_budget.h"
#include "features/search/query_scanner.h"

namespace metastore::search {

class Expression::Parser : private QueryScanner {
 public:
  Parser(std::string_view text, const Definition& definition, const QueryOptions& options,
         const FindColumn& find_column)
      : QueryScanner(text, definition, options), find_column_(find_column) {}

  Result<Expression> Run() {
    expression_.digits_ = options_.digits();
    RETURN_IF_ERROR(Binary(0, 0));
    if (!AtEnd()) return Error("expected an operator");
    return std::move(expression_);
  }

 private:
  struct Operator {
    std::string_view token;
    Op op;
    int level;
  };
  static constexpr int kNotLevel = 2;
  static constexpr int kPowerLevel = 6;
  static constexpr Operator kOperators[] = {
      {"||", Op::kOr, 0},       {"&&", Op::kAnd, 1},           {"==", Op::kEqual, 3},
      {"!=", Op::kUnequal, 3},  {"<=", Op::kAtMost, 3},        {">=", Op::kAtLeast, 3},
      {"<", Op::kLess, 3},      {">", Op::kGreater, 3},        {"+", Op::kAdd, 4},
      {"-", Op::kSubtract, 4},  {"*", Op::kMultiply, 5},       {"/", Op::kDivide, 5},
      {"%", Op::kRemainder, 5}, {"^", Op::kPower, kPowerLevel}};

  Status Emit(Instruction instruction) {
    MemoryBudget::HoldElement(BytesOf(instruction.constant));
    expression_.program_.push_back(std::move(instruction));
    return Status::Ok();
  }

  // Reads the operators of `level` and above.
  Status Binary(int level, size_t depth) {
    if (depth > kMaxQueryDepth) {
      return LimitError(
          fmt::format("an expression is limited to {} levels of nesting", kMaxQueryDepth));
    }
    RETURN_IF_ERROR(Unary(depth));
    for (;;) {
      const auto* next =
          std::ranges::find_if(kOperators, [this](auto& each) { return Sees(each.token); });
      if (next == std::end(kOperators) || next->level < level) return Status::Ok();
      Pass(next->token.size());
      RETURN_IF_ERROR(Binary(std::min(next->level + 1, kPowerLevel), depth + 1));
      RETURN_IF_ERROR(Emit({next->op}));
    }
  }

  Status Unary(size_t depth) {
    if (Skip("(")) {
      RETURN_IF_ERROR(Binary(0, depth + 1));
      return Expect(")");
    }
    if (options_.is_exact && Skip("+")) {
      RETURN_IF_ERROR(Emit({Op::kConstant, 0, 0.0}));
      RETURN_IF_ERROR(Binary(kPowerLevel, depth + 1));
      return Emit({Op::kAdd});
    }
    const bool is_not = Skip("!");
    if (!is_not && !Skip("-")) {
      const Builtin* called = nullptr;
      RETURN_IF_ERROR(Primary(&called));
      return called != nullptr ? Call(*called, depth) : Status::Ok();
    }
    RETURN_IF_ERROR(Binary(is_not ? kNotLevel : kPowerLevel, depth + 1));
    return Emit({is_not ? Op::kNot : Op::kNegate});
  }

  Status Column(Op op) {
    RETURN_IF_ERROR(Expect("@"));
    const Result<size_t> column = find_column_(TakeName());
    return column.ok() ? Emit({op, *column}) : column.status();
  }

  Status Call(const Builtin& function, size_t depth) {
    size_t count = 0;
    for (; !Skip(")"); ++count) {
      if (count > 0 && !Skip(",")) return Error("expected ',' or ')'");
      RETURN_IF_ERROR(Binary(0, depth + 1));
    }
    RETURN_IF_ERROR(function.CheckCount(count));
    return Emit({Op::kCall, count, {}, &function});
  }

  // Of a call, it reads only the name and the parenthesis, so that it is not part of the recursion.
  [[gnu::noinline]] Status Primary(const Builtin** called) {
    if (Sees("@")) return Column(Op::kColumn);
    if (Sees("'") || Sees("\"")) {
      const char quote = text_[at_++];
      std::string text = Unescape([quote](char c) { return c != quote; });
      RETURN_IF_ERROR(Expect({&quote, 1}));
      return Emit({Op::kConstant, 0, std::move(text)});
    }
    const size_t offset = at_;
    if (Skip("$")) {
      std::string_view value;
      RETURN_IF_ERROR(TakeParameter(&value));
      return Emit({Op::kConstant, 0, std::string(value)});
    }
    char last = 0;
    const std::string word = Unescape([&last](char c) {
      const bool follows_e = ToLowerAscii(std::exchange(last, c)) == 'e';
      return IsWordByte(c) || c == '.' || (follows_e && (c == '-' || c == '+'));
    });
    if (double number = 0; ParseDouble(word, &number)) {
      const bool is_long = options_.keeps_values && number >= 0x1p53 &&
                           word.find_first_not_of("0123456789") == std::string::npos;
      return Emit({Op::kConstant, 0, is_long ? Spelled(number, word) : number});
    }
    if (word.empty() || !Skip("(")) return ErrorAt(offset, "expected a number, a string or @name");
    *called = options_.is_exact ? FindBuiltin(word, options_) : nullptr;
    if (*called != nullptr) return Status::Ok();
    if (!EqualsIgnoreCase(word, "exists"))
      return Refusal("ERR the function {} is not supported", Quoted(word));
    RETURN_IF_ERROR(Column(Op::kExists));
    return Expect(")");
  }

  const FindColumn& find_column_;
  Expression expression_;
};

Result<Expression> Expression::Parse(std::string_view text, const Definition& definition,
                                     const QueryOptions& options, const FindColumn& find_column) {
  if (text.size() > kMaxQueryBytes) return QueryTooLong();
  return Parser(text, definition, options, find_column).Run();
}

// Two strings are compared as strings, and a number with a string as numbers. A boolean equals
// both its number and its word.
Cell Expression::Compare(Op op, const Cell& a, const Cell& b) const {
  std::partial_ordering order = std::partial_ordering::unordered;
  const auto *left = std::get_if<std::string>(&ValueOf(a)),
             *right = std::get_if<std::string>(&ValueOf(b));
  if (left != nullptr && right != nullptr) {
    order = *left <=> *right;
  } else if (const auto x = AsNumber(a), y = AsNumber(b); x && y) {
    order = digits_ == Digits::kAll ? CompareNumbers(a, b) : *x <=> *y;
  } else if ((left != nullptr && IsBoolean(b)) || (right != nullptr && IsBoolean(a))) {
    order = AsText(a) <=> AsText(b);
  }
  const bool holds = op == Op::kEqual     ? std::is_eq(order)
                     : op == Op::kUnequal ? !std::is_eq(order)
                     : op == Op::kAtMost  ? std::is_lteq(order)
                     : op == Op::kAtLeast ? std::is_gteq(order)
                     : op == Op::kLess    ? std::is_lt(order)
                                          : std::is_gt(order);
  return holds ? 1.0 : 0.0;
}

Result<Cell> Expression::Compute(Op op, const Cell& a, const Cell& b) const {
  if (op == Op::kOr) return Cell(IsTrue(a) || IsTrue(b) ? 1.0 : 0.0);
  if (op == Op::kAnd) return Cell(IsTrue(a) && IsTrue(b) ? 1.0 : 0.0);
  if (op < Op::kAdd) return Compare(op, a, b);
  if (IsMissing(a) || IsMissing(b)) return Cell();
  const std::optional<double> x = AsNumber(a), y = AsNumber(b);
  if (!x || !y)
    return Refusal("ERR an expression needs a number, not {}", Quoted(AsText(x ? b : a)));
  // A negated integer keeps its digits.
  if (op == Op::kSubtract && *x == 0 && *y >= 0x1p53 && digits_ == Digits::kAll) {
    const std::string text = AsText(b);
    if (text.find_first_not_of("0123456789") == std::string::npos) return Spelled(-*y, "-" + text);
  }
  return Cell(op == Op::kAdd         ? *x + *y
              : op == Op::kSubtract  ? *x - *y
              : op == Op::kMultiply  ? *x * *y
              : op == Op::kDivide    ? *x / *y
              : op == Op::kRemainder ? std::fmod(*x, *y)
                                     : Power(*x, *y));
}

Result<Cell> Expression::Evaluate(std::span<const Cell> row, const Pace& pace) const {
  constexpr uint64_t kStepsPerCall = 32;
  const MemoryBudget::Temporaries temporaries;
  std::vector<Cell> stack;
  pace(2 * program_.size());
  for (const Instruction& next : program_) {
    if (next.op == Op::kConstant || next.op == Op::kColumn) {
      const Cell& cell = next.op == Op::kColumn ? row[next.column] : next.constant;
      if (StyleOf(cell) && !StyleOf(cell)->several.empty()) {
        return Refusal(
            "ERR an expression cannot use a field that has several values. GROUPBY it first, or "
            "LOAD a path to one of them");
      }
      pace(StepsOf(cell));
      MemoryBudget::Hold(BytesOf(cell));
      stack.push_back(cell);
    } else if (next.op == Op::kExists) {
      stack.emplace_back(IsMissing(row[next.column]) ? 0.0 : 1.0);
    } else if (next.op == Op::kCall) {
      Result<Cell> result = next.function->Call(std::span(stack).last(next.column), digits_);
      if (!result.ok()) return result;
      pace(kStepsPerCall + StepsOf(*result));
      MemoryBudget::Hold(BytesOf(*result));
      stack.resize(stack.size() - next.column);
      stack.push_back(std::move(*result));
    } else if (next.op == Op::kNot) {
      stack.back() = IsTrue(stack.back()) ? 0.0 : 1.0;
    } else {
      const bool negates = next.op == Op::kNegate;
      Result<Cell> result = negates ? Compute(Op::kSubtract, 0.0, stack.back())
                                    : Compute(next.op, stack.end()[-2], stack.back());
      if (!result.ok()) return result;
      if (!negates) stack.pop_back();
      stack.back() = std::move(*result);
    }
  }
  return std::move(stack.back());
}

}  // namespace metastore::search
