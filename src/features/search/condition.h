// Condition: a parsed query.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "features/search/document.h"
#include "features/search/terms.h"

namespace metastore::search {

struct Condition {
  enum class Kind : uint8_t {
    kAll,
    kTerms,   // the field has one of the terms
    kTested,  // and that term passes the test
    kText,    // Query::patterns[field] occurs
    kNear,    // the vector is within the radius of Query::probes[field]
    kVoid,    // what a stop word leaves; it vanishes from any operator
    kNot,
    kAnd,
    kOr
  };

  // These make the simplest equivalent: nested operators of one kind are flattened, and the
  // alternatives of one field become one set of terms.
  static Condition Terms(size_t field, TermSet terms);
  static Condition Nothing() { return Terms(0, {}); }
  static Condition Not(Condition operand);
  static Condition And(std::vector<Condition> operands);
  static Condition Or(std::vector<Condition> operands);

  // Calls leaf(condition, is_positive) for the operands that decide the result. A leaf that does
  // not know its answer returns `is_positive`, and the result then says whether it may hold.
  template <class Leaf>
  bool Evaluate(const Leaf& leaf, bool is_positive = true) const {
    if (operands.empty()) return kind == Kind::kAll || leaf(*this, is_positive);
    if (kind == Kind::kNot) return !operands[0].Evaluate(leaf, !is_positive);
    for (const Condition& operand : operands) {
      if (operand.Evaluate(leaf, is_positive) == (kind == Kind::kOr)) return kind == Kind::kOr;
    }
    return kind == Kind::kAnd;
  }
  // Calls visit(leaf) for each operand that has none itself.
  template <class Visit>
  void ForEachLeaf(const Visit& visit) const {
    if (operands.empty()) visit(*this);
    for (const Condition& operand : operands) operand.ForEachLeaf(visit);
  }
  bool has_terms() const { return kind == Kind::kTerms || kind == Kind::kTested; }

  // With text or vectors, it says only whether the document may match.
  bool Matches(const Document& document) const;
  // These two need has_terms. The second returns the document's smallest accepted term.
  bool Accepts(std::string_view term) const;
  std::optional<std::string_view> SmallestMatch(const Document& document) const;
  // Whether a document can come to match by losing terms.
  bool HasNegation() const;
  size_t CountNodes() const;

  Kind kind = Kind::kAll;
  size_t field = 0;
  TermSet terms = {};
  std::function<bool(std::string_view term)> test = {};
  uint32_t steps_per_test = 0;
  std::vector<Condition> operands = {};
};

// Replaces the kTerms operands of each field by one, with the union of their terms.
void UniteTerms(std::vector<Condition>* operands);

}  // namespace metastore::search
