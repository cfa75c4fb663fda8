// Every recursion here moves one level down in the document, so kMaxDepth bounds the stack. The
// operands that start again at the root are evaluated beforehand, and only once.
#include "features/json/matches.h"

#include <algorithm>
#include <array>
#include <span>

#include "base/memory_budget.h"
#include "features/json/number.h"

namespace metastore::json {
namespace {

using Segments = std::span<const Segment>;

// What the path of an operand selects.
struct Selection {
  // Whether `test` holds for any match.
  template <class Test>
  bool Any(Work* work, Test test) const {
    if (count == 1) return test(Value(text, work));
    for (std::string_view rest = text; !rest.empty();) {
      const std::string_view match = rest.substr(0, ValueBytes(rest));
      work->Charge(Work::kValueSteps, match.size());
      if (test(Value(match, work))) return true;
      rest.remove_prefix(std::min(match.size() + 1, rest.size()));
    }
    return false;
  }

  size_t count = 0;  // 0 also if there are several matches and the rules need exactly one
  std::string text;  // of the matches, with commas between them, if they are compared
};

class Filters {
 public:
  Filters(const Path& path, const Value& root);

  bool Holds(size_t position, const Value& current) const;

 private:
  Selection Select(const Condition& condition, const Operand& operand, const Value& start) const;
  bool Compare(size_t position, const Value& current) const;
  bool Compare(const Condition& condition, const Value& left, const Value& right) const;

  const std::vector<Condition>& conditions_;
  // For each condition, its two operands if they do not depend on the current value.
  std::vector<std::array<Selection, 2>> constants_;
};

// Each function returns false once the visitor has.
class Walk {
 public:
  // *location, if given, is that of the match during each visit.
  Walk(const Filters& filters, const VisitMatch& visit, Location* location = nullptr)
      : filters_(filters), visit_(visit), location_(location) {}

  bool From(const Value& value, Segments segments) {
    if (segments.empty()) {
      value.work()->Charge(Work::kMatchSteps);
      return visit_(value);
    }
    if (!IsContainer(value.kind())) return true;
    for (const Selector& selector : segments[0].selectors) {
      value.work()->Charge(Work::kValueSteps);
      if (!Select(value, selector, segments.subspan(1))) return false;
    }
    return !segments[0].descends || Select(value, kEveryChild, segments);
  }

 private:
  static inline const Selector kEveryChild;

  bool Select(const Value& container, const Selector& selector, Segments rest) {
    const bool is_array = container.kind() == Kind::kArray;
    Children child(container);
    switch (selector.type) {
      case Selector::kName:
        return is_array || !child.Find(selector.name) || Enter(child, is_array, rest);
      case Selector::kIndex:
        return !is_array || !child.MoveTo(selector.index) || Enter(child, is_array, rest);
      case Selector::kSlice:
        return !is_array || Slice(&child, static_cast<int64_t>(container.Size()), selector, rest);
      case Selector::kWildcard:
      case Selector::kFilter:
        break;
    }
    while (child.Next()) {
      const bool selected = selector.type == Selector::kWildcard ||
                            filters_.Holds(static_cast<size_t>(selector.index), child.value());
      if (selected && !Enter(child, is_array, rest)) return false;
    }
    return true;
  }

  bool Slice(Children* child, int64_t size, const Selector& slice, Segments rest) {
    const auto clamp = [size](int64_t i) {
      return std::clamp<int64_t>(i < 0 ? i + size : i, 0, size);
    };
    for (int64_t i = clamp(slice.index); i < clamp(slice.end); i += std::min(slice.step, size)) {
      if (child->MoveTo(i) && !Enter(*child, /*is_array=*/true, rest)) return false;
    }
    return true;
  }

  bool Enter(const Children& child, bool is_array, Segments rest) {
    if (location_ == nullptr) return From(child.value(), rest);
    const size_t bytes = location_->bytes();
    if (is_array) {
      location_->PushIndex(static_cast<int64_t>(child.index()));
    } else {
      location_->PushName(child.name());
    }
    const bool goes_on = From(child.value(), rest);
    location_->Truncate(bytes);
    return goes_on;
  }

  const Filters& filters_;
  const VisitMatch& visit_;
  Location* const location_;
};

Filters::Filters(const Path& path, const Value& root) : conditions_(path.conditions) {
  for (const Condition& condition : conditions_) {
    const auto constant = [&](const Operand& operand) {
      root.work()->Charge(Work::kValueSteps, operand.literal.size());
      if (operand.type == Operand::kLiteral) return Selection{1, operand.literal};
      if (operand.type == Operand::kCurrent) return Selection();
      Selection selection = Select(condition, operand, root);
      MemoryBudget::Hold(selection.text.size());
      return selection;
    };
    constants_.push_back({constant(condition.left), constant(condition.right)});
  }
}

Selection Filters::Select(const Condition& condition, const Operand& operand,
                          const Value& start) const {
  Selection selection;
  const bool is_compared = condition.type != Condition::kExists;
  const VisitMatch visit = [&selection, is_compared](const Value& match) {
    ++selection.count;
    if (!is_compared) return false;
    if (selection.count > 1) {
      if (!match.work()->KnownRules().compares_any_match) {
        selection.count = 0;
        return false;
      }
      selection.text += ',';
    }
    match.AppendText(&selection.text);
    return true;
  };
  Walk(*this, visit).From(start, operand.segments);
  return selection;
}

bool Filters::Holds(size_t position, const Value& current) const {
  current.work()->Charge(Work::kValueSteps);
  const Condition& condition = conditions_[position];
  const auto holds = [&](size_t part) { return Holds(part, current); };
  if (condition.type == Condition::kOr) return std::ranges::any_of(condition.parts, holds);
  if (condition.type == Condition::kAnd) return std::ranges::all_of(condition.parts, holds);
  if (condition.type == Condition::kNot) return !holds(condition.parts[0]);
  return Compare(position, current);
}

bool Filters::Compare(size_t position, const Value& current) const {
  const Condition& condition = conditions_[position];
  std::array<Selection, 2> selected;
  const auto side = [&](size_t i, const Operand& operand) -> const Selection& {
    if (operand.type != Operand::kCurrent) return constants_[position][i];
    return selected[i] = Select(condition, operand, current);
  };
  const Selection& left = side(0, condition.left);
  if (condition.type == Condition::kExists) return left.count > 0;
  const Selection& right = side(1, condition.right);
  Work* const work = current.work();
  const bool holds = left.count > 0 && right.count > 0 && left.Any(work, [&](const Value& a) {
    return right.Any(work, [&](const Value& b) { return Compare(condition, a, b); });
  });
  return holds != (condition.type == Condition::kNotEqual);
}

// For `!=` it tests equality, which the caller negates.
bool Filters::Compare(const Condition& condition, const Value& left, const Value& right) const {
  Work* const work = left.work();
  work->Charge(Work::kMatchSteps);
  const bool are_strings = left.kind() == Kind::kString && right.kind() == Kind::kString;
  if (condition.type == Condition::kMatches) {
    if (!are_strings) return false;
    if (condition.pattern) return condition.pattern->Search(left.String(), work);
    const Result<Regex> pattern = Regex::Compile(right.String(), work);
    return pattern.ok() && pattern->Search(left.String(), work);
  }
  const bool tests_equality =
      condition.type == Condition::kEqual || condition.type == Condition::kNotEqual;
  std::partial_ordering order = std::partial_ordering::unordered;
  if (IsNumber(left.kind()) && IsNumber(right.kind())) {
    order = CompareNumbers(left.text(), right.text());
  } else if (are_strings) {
    order = left.String() <=> right.String();
  } else if (Equal(left, right)) {
    order = std::partial_ordering::equivalent;
  } else if (left.kind() == Kind::kBoolean && right.kind() == Kind::kBoolean &&
             (tests_equality ? work->rules() : work->KnownRules()).orders_booleans) {
    order = left.Boolean() ? std::partial_ordering::greater : std::partial_ordering::less;
  }
  if (condition.type == Condition::kLess) return std::is_lt(order);
  if (condition.type == Condition::kLessOrEqual) return std::is_lteq(order);
  if (condition.type == Condition::kGreater) return std::is_gt(order);
  if (condition.type == Condition::kGreaterOrEqual) return std::is_gteq(order);
  return std::is_eq(order);
}

}  // namespace

void ForEachMatch(const Path& path, const Value& root, const VisitMatch& visit) {
  const Filters filters(path, root);
  Walk(filters, visit).From(root, path.segments);
}

std::vector<Location> Locate(const Path& path, const Value& root) {
  std::vector<Location> locations;
  Location location;
  const VisitMatch keep = [&](const Value& /*match*/) {
    if (locations.size() == kMaxWrittenMatches) {
      throw LimitReached{Limit("ERR a JSON write may have at most 1000000 matches")};
    }
    root.work()->Charge(Work::kSortSteps, location.bytes());
    MemoryBudget::HoldElement(location.bytes());
    locations.push_back(location);
    return true;
  };
  const Filters filters(path, root);
  Walk(filters, keep, &location).From(root, path.segments);
  return locations;
}

Location LocationOf(const Path& path, size_t count) {
  Location location;
  for (const Segment& segment : Segments(path.segments).first(count)) {
    const Selector& selector = segment.selectors[0];
    if (selector.type == Selector::kName) {
      location.PushName(selector.name);
    } else {
      location.PushIndex(selector.index);
    }
  }
  return location;
}

}  // namespace metastore::json
