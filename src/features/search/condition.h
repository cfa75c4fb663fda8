// Condition: a parsed query.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "features/search/document.h"
#include "features/search/terms.h"

namespace metastore::search {

struct Condition {
  enum class Kind : uint8_t { kAll, kTerms, kNot, kAnd, kOr };

  // These make the simplest equivalent: nested operators of one kind are flattened, and the
  // alternatives of one field become one set of terms.
  static Condition Terms(size_t field, TermSet terms);
  static Condition Not(Condition operand);
  static Condition And(std::vector<Condition> operands);
  static Condition Or(std::vector<Condition> operands);

  bool Matches(const Document& document) const;
  // Of kTerms: the document's smallest term that satisfies it.
  std::optional<std::string_view> SmallestMatch(const Document& document) const;
  // Whether a document can come to match by losing terms.
  bool HasNegation() const;
  size_t CountNodes() const;

  Kind kind = Kind::kAll;
  // kTerms holds if the field has one of the terms.
  size_t field = 0;
  TermSet terms = {};
  std::vector<Condition> operands = {};
};

// Replaces the kTerms operands of each field by one, with the union of their terms.
void UniteTerms(std::vector<Condition>* operands);

}  // namespace metastore::search
