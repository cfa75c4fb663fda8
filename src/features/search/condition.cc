#include "features/search/condition.h"

#include <algorithm>
#include <map>
#include <utility>

namespace metastore::search {
namespace {

std::vector<Condition> Flattened(Condition::Kind kind, std::vector<Condition> operands) {
  std::vector<Condition> flat;
  for (Condition& operand : operands) {
    if (operand.kind == kind) {
      std::ranges::move(operand.operands, std::back_inserter(flat));
    } else {
      flat.push_back(std::move(operand));
    }
  }
  return flat;
}

Condition Joined(Condition::Kind kind, std::vector<Condition> operands) {
  if (operands.size() == 1) return std::move(operands[0]);
  return {.kind = kind, .operands = std::move(operands)};
}

}  // namespace

Condition Condition::Terms(size_t field, TermSet terms) {
  return {.kind = Kind::kTerms, .field = field, .terms = std::move(terms)};
}

Condition Condition::Not(Condition operand) {
  if (operand.kind == Kind::kNot) return std::move(operand.operands[0]);
  Condition negation{.kind = Kind::kNot};
  negation.operands.push_back(std::move(operand));
  return negation;
}

Condition Condition::And(std::vector<Condition> operands) {
  operands = Flattened(Kind::kAnd, std::move(operands));
  std::erase_if(operands, [](const Condition& each) { return each.kind == Kind::kAll; });
  return operands.empty() ? Condition() : Joined(Kind::kAnd, std::move(operands));
}

Condition Condition::Or(std::vector<Condition> operands) {
  if (operands.size() > 1) {
    operands = Flattened(Kind::kOr, std::move(operands));
    UniteTerms(&operands);
  }
  return Joined(Kind::kOr, std::move(operands));
}

void UniteTerms(std::vector<Condition>* operands) {
  std::map<size_t, std::vector<Interval>> by_field;
  std::erase_if(*operands, [&by_field](const Condition& each) {
    if (each.kind != Condition::Kind::kTerms) return false;
    std::ranges::copy(each.terms.intervals(), std::back_inserter(by_field[each.field]));
    return true;
  });
  for (auto& [field, intervals] : by_field) {
    operands->push_back(Condition::Terms(field, TermSet(std::move(intervals))));
  }
}

bool Condition::Matches(const Document& document) const {
  const auto matches = [&document](const Condition& each) { return each.Matches(document); };
  switch (kind) {
    case Kind::kAll:
      break;
    case Kind::kTerms:
      return SmallestMatch(document).has_value();
    case Kind::kNot:
      return !matches(operands[0]);
    case Kind::kAnd:
      return std::ranges::all_of(operands, matches);
    case Kind::kOr:
      return std::ranges::any_of(operands, matches);
  }
  return true;
}

std::optional<std::string_view> Condition::SmallestMatch(const Document& document) const {
  std::optional<std::string_view> smallest;
  for (std::string_view rest = document.terms(field); !rest.empty();) {
    const std::string_view term = TakePart(&rest);
    if ((!smallest || term < *smallest) && !IsSortTerm(term) && terms.Contains(term))
      smallest = term;
  }
  return smallest;
}

bool Condition::HasNegation() const {
  return kind == Kind::kNot || std::ranges::any_of(operands, &Condition::HasNegation);
}

size_t Condition::CountNodes() const {
  size_t nodes = 1;
  for (const Condition& operand : operands) nodes += operand.CountNodes();
  return nodes;
}

}  // namespace metastore::search
