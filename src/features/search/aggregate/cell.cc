#include "features/search/aggregate/cell.h"

#include "base/charged_bytes.h"
#include "features/search/replies.h"

namespace metastore::search {
namespace {

const Styled* StyleOf(const Cell& cell) {
  const auto* styled = std::get_if<std::shared_ptr<const Styled>>(&cell);
  return styled != nullptr ? styled->get() : nullptr;
}

}  // namespace

const Cell& ValueOf(const Cell& cell) { return StyleOf(cell) ? StyleOf(cell)->value : cell; }

Cell GroupOf(const Cell& cell) {
  const Styled* const styled = StyleOf(cell);
  if (styled == nullptr || styled->group_text.empty()) return ValueOf(cell);
  if (styled->group_text == styled->text) return cell;
  return std::make_shared<const Styled>(
      Styled{styled->value, styled->group_text, styled->group_text});
}

std::optional<double> AsNumber(const Cell& cell) {
  if (const auto* number = std::get_if<double>(&ValueOf(cell))) return *number;
  double number = 0;
  const auto* text = std::get_if<std::string>(&ValueOf(cell));
  return text != nullptr && ParseDouble(*text, &number) ? std::optional(number) : std::nullopt;
}

std::string AsText(const Cell& cell, bool is_exact) {
  if (const auto* text = std::get_if<std::string>(&ValueOf(cell))) return *text;
  const auto* number = std::get_if<double>(&ValueOf(cell));
  return number != nullptr ? NumberText(*number, is_exact) : "";
}

std::string Shown(const Cell& cell, bool is_exact) {
  return StyleOf(cell) ? StyleOf(cell)->text : AsText(cell, is_exact);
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
             styled->group_text.size();
  }
  return bytes;
}

}  // namespace metastore::search
