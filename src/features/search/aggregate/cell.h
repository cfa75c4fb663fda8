// Cell: one value in a row of FT.AGGREGATE.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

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
};

// Never Styled.
const Cell& ValueOf(const Cell& cell);
inline bool IsMissing(const Cell& cell) { return ValueOf(cell).index() == 0; }
// The cell of the group that it belongs to.
Cell GroupOf(const Cell& cell);

std::optional<double> AsNumber(const Cell& cell);
// Both are empty for a missing value or a list. `is_exact` is that of NumberText.
std::string AsText(const Cell& cell, bool is_exact = true);
std::string Shown(const Cell& cell, bool is_exact);
bool IsTrue(const Cell& cell);
size_t BytesOf(const Cell& cell);
// The cost of copying it, reading it as a number, or finding its place among others.
inline uint64_t StepsOf(const Cell& cell) { return BytesOf(cell) / 8; }

}  // namespace metastore::search
