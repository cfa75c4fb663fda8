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
    } else if (operand.kind != Condition::Kind::kVoid) {
      flat.push_back(std::move(operand));
    }
  }
  return flat;
}

Condition Joined(Condition::Kind kind, std::vector<Condition> operands) {
  if (operands.empty()) return {.kind = Condition::Kind::kVoid};
  if (operands.size() == 1) return std::move(operands[0]);
  return {.kind = kind, .operands = std::move(operands)};
}

}  // namespace

Condition Condition::Terms(size_t field, TermSet terms) {
  return {.kind = Kind::kTerms, .field = field, .terms = std::move(terms)};
}

Condition Condition::Not(Condition operand) {
  if (operand.kind == Kind::kVoid) return operand;
  if (operand.kind == Kind::kNot) return std::move(operand.operands[0]);
  Condition negation{.kind = Kind::kNot};
  negation.operands.push_back(std::move(operand));
  return negation;
}

Condition Condition::And(std::vector<Condition> operands) {
  operands = Flattened(Kind::kAnd, std::move(operands));
  const size_t all = std::erase_if(operands, [](auto& each) { return each.kind == Kind::kAll; });
  // Vectors are the most costly to test.
  std::stable_partition(operands.begin(), operands.end(),
                        [](auto& each) { return each.kind != Kind::kNear; });
  return all > 0 && operands.empty() ? Condition() : Joined(Kind::kAnd, std::move(operands));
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
  return Evaluate([&document](const Condition& leaf, bool is_positive) {
    return leaf.has_terms() ? leaf.SmallestMatch(document).has_value() : is_positive;
  });
}

bool Condition::Accepts(std::string_view term) const {
  return !IsSortTerm(term) && terms.Contains(term) && (!test || test(term));
}

std::optional<std::string_view> Condition::SmallestMatch(const Document& document) const {
  std::optional<std::string_view> smallest;
  for (std::string_view rest = document.terms(field); !rest.empty();) {
    const std::string_view term = TakePart(&rest);
    if ((!smallest || term < *smallest) && Accepts(term)) smallest = term;
  }
  return smallest;
}

bool Condition::HasNegation() const {
  return kind == Kind::kNot || std::ranges::any_of(operands, &Condition::HasNegation);
}

size_t Condition::CountNodes() const {
  size_t nodes = 1 + steps_per_test;
  for (const Condition& operand : operands) nodes += operand.CountNodes();
  return nodes;
}

}  // namespace metastore::search
