// The functions of expressions. Scripts can store their results, so each gives the same on every
// machine.
#pragma once

#include <span>
#include <string_view>

#include "base/status.h"
#include "features/search/aggregate/cell.h"

namespace metastore::search {

struct Builtin {
  using Values = std::span<const Cell>;

  Status CheckCount(size_t arguments) const;
  // The result is missing if an argument of the type n, t or s is.
  Result<Cell> Call(std::span<Cell> arguments, Digits digits) const;

  std::string_view name;
  // One letter for each argument, of which the last may repeat: n is a number, t a Unix time in
  // seconds, s a string, and ? anything. `run` gets them as double or std::string.
  std::string_view types;
  size_t min_arguments;
  size_t max_arguments;
  Result<Cell> (*run)(Values values);
};

// In any case. Null if there is none.
const Builtin* FindBuiltin(std::string_view name, const QueryOptions& options);
// For FindBuiltin.
std::span<const Builtin> TimeBuiltins(bool is_like_redis);

// A row of a function without optional arguments.
template <auto kRun>
constexpr Builtin Fixed(std::string_view name, std::string_view types) {
  return {name, types, types.size(), types.size(),
          [](Builtin::Values values) -> Result<Cell> { return Cell(kRun(values)); }};
}

}  // namespace metastore::search
