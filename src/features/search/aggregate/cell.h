// Cell: one value in a row of FT.AGGREGATE.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "features/search/query_parser.h"

namespace metastore::search {

struct Styled;
// Missing, a number, a string, a list, or a loaded value with a text of its own.
using Cell = std::variant<std::monostate, double, std::string, std::vector<std::string>,
                          std::shared_ptr<const Styled>>;

// Steps compute with `value`, which is the same in every dialect. Only the reply shows `text`, such
// as `[9,10]` for 9, or all digits of a long integer.
struct Styled {
  Cell value;
  std::string text;
  std::string group_text = {};  // if the value alone, as a group has it, is styled too
  // The rest needs QueryOptions::keeps_values.
  std::string spelling = {};  // of a number as it is stored, or of a boolean, whose value is 1 or 0
  bool shows_null = false;
  std::vector<Cell> several = {};  // if a JSON path has more than one value
};

// Null unless it is Styled.
const Styled* StyleOf(const Cell& cell);
// A number that keeps its text.
Cell Spelled(double number, std::string spelling);
bool IsBoolean(const Cell& cell);
// Both must be numbers. Integers that a double cannot tell apart are compared by their digits.
std::partial_ordering CompareNumbers(const Cell& a, const Cell& b);

// Never Styled.
const Cell& ValueOf(const Cell& cell);
inline bool IsMissing(const Cell& cell) { return ValueOf(cell).index() == 0; }
// The cell of the group that it belongs to.
Cell GroupOf(const Cell& cell);

std::optional<double> AsNumber(const Cell& cell);
// Both are empty for a missing value or a list.
std::string AsText(const Cell& cell, Digits digits = Digits::kAllIfWhole);
std::string Shown(const Cell& cell, Digits digits);
bool IsTrue(const Cell& cell);
size_t BytesOf(const Cell& cell);
// The cost of copying it, reading it as a number, or finding its place among others.
inline uint64_t StepsOf(const Cell& cell) { return BytesOf(cell) / 8; }

}  // namespace metastore::search
