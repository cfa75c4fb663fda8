#include "features/search/aggregate/cell.h"

#include <cmath>

#include "base/charged_bytes.h"
#include "features/search/replies.h"

namespace metastore::search {
namespace {

// Without the sign. `number` is the cell's, and is whole.
std::string IntegerDigits(const Cell& cell, double number) {
  std::string text = AsText(cell);
  if (text.find_first_not_of("+-0123456789") != std::string::npos)
    text = fmt::format("{:.0f}", number);
  return text.erase(0, text.find_first_not_of("+-0"));
}

}  // namespace

const Styled* StyleOf(const Cell& cell) {
  const auto* styled = std::get_if<std::shared_ptr<const Styled>>(&cell);
  return styled != nullptr ? styled->get() : nullptr;
}

Cell Spelled(double number, std::string spelling) {
  if (NumberText(number) == spelling) return number;
  return std::make_shared<const Styled>(Styled{number, spelling, spelling, std::move(spelling)});
}

bool IsBoolean(const Cell& cell) {
  return StyleOf(cell) && (StyleOf(cell)->spelling == "true" || StyleOf(cell)->spelling == "false");
}

std::partial_ordering CompareNumbers(const Cell& a, const Cell& b) {
  const double x = AsNumber(a).value_or(NAN), y = AsNumber(b).value_or(NAN);
  if (x != y || std::abs(x) < 0x1p53 || std::isinf(x)) return x <=> y;
  const std::string left = IntegerDigits(x < 0 ? b : a, x), right = IntegerDigits(x < 0 ? a : b, x);
  return left.size() != right.size() ? left.size() <=> right.size() : left <=> right;
}

const Cell& ValueOf(const Cell& cell) { return StyleOf(cell) ? StyleOf(cell)->value : cell; }

Cell GroupOf(const Cell& cell) {
  const Styled* const styled = StyleOf(cell);
  if (styled == nullptr || styled->group_text.empty()) return ValueOf(cell);
  if (styled->group_text == styled->text) return cell;
  return std::make_shared<const Styled>(
      Styled{styled->value, styled->group_text, styled->group_text, styled->spelling});
}

std::optional<double> AsNumber(const Cell& cell) {
  if (const auto* number = std::get_if<double>(&ValueOf(cell))) return *number;
  double number = 0;
  const auto* text = std::get_if<std::string>(&ValueOf(cell));
  return text != nullptr && ParseDouble(*text, &number) ? std::optional(number) : std::nullopt;
}

std::string AsText(const Cell& cell, Digits digits) {
  if (StyleOf(cell) && !StyleOf(cell)->spelling.empty()) return StyleOf(cell)->spelling;
  if (const auto* text = std::get_if<std::string>(&ValueOf(cell))) return *text;
  const auto* number = std::get_if<double>(&ValueOf(cell));
  return number != nullptr ? NumberText(*number, digits) : "";
}

std::string Shown(const Cell& cell, Digits digits) {
  return StyleOf(cell) ? StyleOf(cell)->text : AsText(cell, digits);
}

bool IsTrue(const Cell& cell) {
  if (const auto* number = std::get_if<double>(&ValueOf(cell))) return *number != 0;
  if (const auto* text = std::get_if<std::string>(&ValueOf(cell))) return !text->empty();
  return !IsMissing(cell);
}

size_t BytesOf(const Cell& cell) {
  size_t bytes = charged_bytes::kCell;
  if (const auto* text = std::get_if<std::string>(&cell)) bytes += text->size();
  if (const auto* list = std::get_if<std::vector<std::string>>(&cell)) {
    for (const std::string& element : *list) bytes += charged_bytes::kString + element.size();
  }
  if (const Styled* const styled = StyleOf(cell)) {
    bytes += charged_bytes::kStyledCell + BytesOf(styled->value) + styled->text.size() +
             styled->group_text.size() + styled->spelling.size();
    for (const Cell& each : styled->several) bytes += BytesOf(each);
  }
  return bytes;
}

}  // namespace metastore::search
