#include "features/search/query_parser.h"

#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "engine/core/released_versions.h"
#include "features/search/query_scanner.h"
#include "features/search/shared_values.h"
#include "types/geo.h"

namespace metastore::search {
namespace {

struct Bound {
  std::string AsLow() const { return open ? Point().end : Point().low; }
  std::string AsEnd() const { return open ? Point().low : Point().end; }
  Interval Point() const { return Interval::Of(NumberTerm(number)); }

  double number = 0;
  bool open = false;
};

TermSet Between(std::string low, std::string end) {
  return TermSet({{std::move(low), std::move(end)}});
}

// The test of a tag that must end with `part`, or with `is_infix` contain it.
Condition TagsWithPart(size_t number, const Field& field, std::string_view part, bool is_infix,
                       bool keeps_values) {
  std::string needle = TagTerm(field, part);
  if (is_infix) needle.pop_back();
  const auto test = [needle = std::move(needle), keeps_values](std::string_view term) {
    if (keeps_values && term.size() > kMaxTagBytes + 1) {
      throw unwind::LimitReached{OverLimit(
          "ERR a first '*' cannot be used on a field that has a tag above {} bytes", kMaxTagBytes)};
    }
    return ::memmem(term.data(), term.size(), needle.data(), needle.size()) != nullptr;
  };
  return {Condition::Kind::kTested, number, TermSet::Everything(), test, /*steps_per_test=*/4};
}

constexpr std::string_view kValidCircle = "a valid longitude and latitude, and a positive radius";
constexpr std::string_view kValidUnit = "the unit m, km, mi or ft";

bool IsValid(const types::GeoShape& circle) {
  return types::IsValid(circle.centre) && circle.radius > 0 && !std::isinf(circle.radius);
}

bool SetUnit(std::string_view unit, types::GeoShape* circle) {
  constexpr std::pair<std::string_view, double> kUnits[] = {
      {"m", 1}, {"km", 1000}, {"mi", 1609.34}, {"ft", 0.3048}};
  const auto* known =
      std::ranges::find_if(kUnits, [&](auto& each) { return EqualsIgnoreCase(each.first, unit); });
  if (known != std::end(kUnits)) circle->metres_per_unit = known->second;
  return known != std::end(kUnits);
}

Condition PointsWithin(size_t field, const types::GeoShape& circle) {
  std::vector<Interval> boxes;
  for (const types::GeoScores& box : types::BoxesAround(circle)) {
    boxes.push_back(
        {NumberTerm(static_cast<double>(box.first)), NumberTerm(static_cast<double>(box.end))});
  }
  const auto test = [circle](std::string_view term) {
    return circle.DistanceWithin(types::DecodeGeo(NumberOf(term))).has_value();
  };
  return {Condition::Kind::kTested, field, TermSet(std::move(boxes)), test, /*steps_per_test=*/20};
}

class QueryParser : private QueryScanner {
 public:
  using QueryScanner::QueryScanner;

  Result<Query> Run() {
    Result<Condition> condition = is_full_ && AtEnd() ? Condition::Nothing() : Alternatives();
    if (!condition.ok()) return condition.status();
    const bool is_void = condition->kind == Condition::Kind::kVoid;
    query_.condition = is_void ? Condition::Nothing() : std::move(*condition);
    if (is_full_ && Skip("=>")) {
      if (!Skip("[") || !SkipKeyword("KNN")) return Error("expected '[KNN' or '{'");
      RETURN_IF_ERROR(TakeKnn(*this, &query_));
      RETURN_IF_ERROR(TakeAttributes(query_.patterns.size(), /*has_probe=*/true));
      if (!AtEnd()) return Error("KNN must end the query");
    }
    if (!AtEnd()) return Error("there is no '(' for this ')'");
    return std::move(query_);
  }

 private:
  // The field that a condition names. Without a number, the condition matches nothing.
  struct Subject {
    std::optional<size_t> number;
    size_t offset = 0;
  };

  bool EndsGroup() { return AtEnd() || Sees(")") || (is_full_ && Sees("=>")); }

  Result<Condition> Conjunction() {
    std::vector<Condition> operands;
    do {
      std::vector<Condition> alternatives;
      do {
        Result<Condition> operand = Nested();
        if (!operand.ok()) return operand;
        alternatives.push_back(std::move(*operand));
      } while (Skip("|"));
      operands.push_back(Condition::Or(std::move(alternatives)));
    } while (!EndsGroup());
    return Condition::And(std::move(operands));
  }

  Result<Condition> Alternatives() {
    if (regroups_) return Conjunction();
    std::vector<Condition> alternatives;
    do {
      std::vector<Condition> operands;
      do {
        Result<Condition> operand = Nested();
        if (!operand.ok()) return operand;
        operands.push_back(std::move(*operand));
      } while (!EndsGroup() && !Sees("|"));
      alternatives.push_back(Condition::And(std::move(operands)));
    } while (Skip("|"));
    return Condition::Or(std::move(alternatives));
  }

  Result<Condition> Nested() {
    if (depth_ == kMaxQueryDepth) {
      return LimitError(fmt::format("a query is limited to {} levels of nesting", kMaxQueryDepth));
    }
    ++depth_;
    Result<Condition> operand = Operand();
    --depth_;
    return operand;
  }

  // Passes punctuation that has no meaning here, and says whether there was any.
  bool SkipSeparators() {
    const std::string_view meaningful =
        options_.dialect == 1 ? "@()|-~*%\"$\\{}[]" : "@()|-~*%\"$\\{}[]'";
    bool has_skipped = false;
    for (;
         !EndsGroup() && !IsWordByte(text_[at_]) && meaningful.find(text_[at_]) == meaningful.npos;
         ++at_) {
      has_skipped = true;
    }
    return has_skipped;
  }

  Result<Condition> Operand() {
    if (is_full_ && SkipSeparators() && (EndsGroup() || Sees("|"))) {
      return Condition{.kind = Condition::Kind::kVoid};
    }
    const size_t patterns = query_.patterns.size(), probes = query_.probes.size();
    const bool negates = Skip("-"), is_optional = !negates && is_full_ && Skip("~");
    Result<Condition> operand = negates && regroups_     ? Conjunction()
                                : negates || is_optional ? Nested()
                                : Skip("(")              ? Group()
                                                         : Simple();
    if (!operand.ok()) return operand;
    if (is_full_) RETURN_IF_ERROR(TakeAttributes(patterns, query_.probes.size() == probes + 1));
    if (is_optional && operand->kind != Condition::Kind::kVoid) return Condition();
    if (!negates) return operand;
    for (Pattern& pattern : std::span(query_.patterns).subspan(patterns)) pattern.scores = false;
    return Condition::Not(std::move(*operand));
  }

  Result<Condition> Group() {
    const FieldSet outer = std::exchange(group_fields_, text_fields_);
    Result<Condition> inner = Alternatives();
    text_fields_ = std::exchange(group_fields_, outer);
    if (inner.ok()) RETURN_IF_ERROR(Expect(")"));
    return inner;
  }

  // This and Simple are not inlined, so that the frames of the recursion stay small.
  [[gnu::noinline]] Status TakeAttributes(size_t first_pattern, bool has_probe) {
    const size_t start = at_;
    if (!Skip("=>") || !Skip("{")) {
      at_ = start;
      return Status::Ok();
    }
    for (; !Skip("}"); Skip(";")) {
      RETURN_IF_ERROR(Expect("$"));
      const size_t offset = at_;
      const std::string name = TakeName();
      RETURN_IF_ERROR(Expect(":"));
      if (EqualsIgnoreCase(name, "weight")) {
        double weight = 0;
        RETURN_IF_ERROR(TakeNumber(&weight));
        if (weight < 0 || weight > kMaxWeight)
          return ErrorAt(offset, "expected a weight from 0 to 1000000");
        for (Pattern& pattern : std::span(query_.patterns).subspan(first_pattern)) {
          pattern.weight = std::min(pattern.weight * weight, kMaxWeight);
        }
        continue;
      }
      const Result<bool> known = has_probe ? TakeProbeOption(*this, name, &query_) : false;
      if (!known.ok()) return known.status();
      if (!*known)
        return ErrorAt(offset, "the attribute " + Quoted(name) + " is not supported here");
    }
    return Status::Ok();
  }

  [[gnu::noinline]] Result<Condition> Simple() {
    RETURN_IF_ERROR(CountTerm());
    const bool is_suffix = is_full_ && Sees("*") && rest().size() > 1 &&
                           (IsWordByte(rest()[1]) || rest()[1] == '\\' || rest()[1] == '$');
    if (!is_suffix && Skip("*")) return Condition();
    if (!is_full_ && Sees("=>"))
      return Error("VECTOR queries and query attributes are not supported");
    if (EndsGroup() || Sees("|")) return Error("expected a condition");
    const bool is_missing = Skip("ismissing(");
    if (is_full_ && !is_missing && !Sees("@")) {
      if (!language_) language_.emplace(definition_, /*uses_unicode=*/!options_.in_apply);
      return TakeText(*this, *language_, text_fields_, &query_);
    }
    if (!Sees("@")) {
      return Error(is_full_ ? "expected '@'"
                            : "TEXT search is not supported; use @field:{tag} or @field:[a b]");
    }
    Subject subject;
    RETURN_IF_ERROR(TakeSubject(&subject));
    if (is_missing) return Missing(subject);
    text_fields_ = group_fields_;
    if (is_full_ && Sees("|")) return InTextFields(subject);
    if (!Skip(":")) return Comparison(subject);
    if (Skip("{")) return Tags(subject);
    if (Skip("[")) return Range(subject);
    if (!is_full_) return Error("TEXT search is not supported; expected '{' or '['");
    return InTextFields(subject, /*has_colon=*/true);
  }

  Result<Condition> Missing(const Subject& subject) {
    RETURN_IF_ERROR(Expect(")"));
    if (subject.number && !definition_.fields[*subject.number].has_postings()) {
      return ErrorAt(subject.offset, "ismissing needs INDEXMISSING on a TEXT or VECTOR field");
    }
    return Condition::Not(On(subject, TermSet::Everything()));
  }

  // In dialect 1, the fields also apply to the words that follow in the same group.
  Result<Condition> InTextFields(Subject subject, bool has_colon = false) {
    FieldSet fields;
    for (;;) {
      RETURN_IF_ERROR(CheckType(subject, FieldType::kText));
      if (subject.number) fields.set(*subject.number);
      if (has_colon || Skip(":")) break;
      if (!Sees("|")) return Error("expected ':'");
      RETURN_IF_ERROR(TakeSubject(&(subject = {})));
    }
    text_fields_ = fields & group_fields_;
    const bool stays = options_.dialect == 1 && !Sees("(");
    Result<Condition> operand = Nested();
    if (!stays) text_fields_ = group_fields_;
    return operand;
  }

  Status TakeSubject(Subject* subject) {
    subject->offset = at_++;
    const std::string name = TakeName();
    if (name.empty()) return Error("expected the name of a field");
    const std::optional<size_t> number = definition_.FindField(name);
    if (number && !definition_.fields[*number].Has(kNoIndex)) subject->number = number;
    if (subject->number || options_.dialect == 1) return Status::Ok();
    return Refusal("Unknown field at offset {} near {}: it is not indexed", subject->offset,
                   Quoted(name));
  }

  Status CheckType(const Subject& subject, FieldType type) const {
    if (!subject.number || definition_.fields[*subject.number].type == type) return Status::Ok();
    return ErrorAt(subject.offset, fmt::format("expected a {} field", NameOf(type)));
  }

  static Condition On(const Subject& subject, TermSet terms) {
    return subject.number ? Condition::Terms(*subject.number, std::move(terms))
                          : Condition::Nothing();
  }

  Result<Condition> Tags(const Subject& subject) {
    RETURN_IF_ERROR(CheckType(subject, FieldType::kTag));
    const Field& field = definition_.fields[subject.number.value_or(0)];
    std::vector<Interval> intervals;
    std::vector<Condition> parts;
    bool is_first = true;
    do {
      if (!std::exchange(is_first, false)) RETURN_IF_ERROR(CountTerm());
      const bool has_start = is_full_ && Skip("*");
      std::string tag;
      RETURN_IF_ERROR(TakeTag(&tag));
      MemoryBudget::HoldElement(2 * tag.size());
      const bool has_end = Skip("*");
      if (is_full_ && (has_start || has_end) && tag.size() > kMaxTagBytes) {
        const std::string what =
            fmt::format("a part of a tag is limited to {} bytes", kMaxTagBytes);
        return OverLimit("{}", ErrorAt(subject.offset, what).message());
      }
      if (!has_start) {
        intervals.push_back(has_end ? Interval::OfTagsWithPrefix(field, tag)
                                    : Interval::Of(TagTerm(field, tag)));
      } else if (subject.number && HasTwoLetters(tag)) {
        parts.push_back(TagsWithPart(*subject.number, field, tag, has_end, options_.keeps_values));
      }
    } while (Skip("|"));
    RETURN_IF_ERROR(Expect("}"));
    if (parts.empty() || !intervals.empty())
      parts.push_back(On(subject, TermSet(std::move(intervals))));
    return Condition::Or(std::move(parts));
  }

  Status TakeTag(std::string* tag) {
    if (Skip("$")) {
      std::string_view value;
      RETURN_IF_ERROR(TakeParameter(&value));
      *tag = value;
      return Status::Ok();
    }
    if (rules_.keeps_quoted_tags && (Sees("\"") || Sees("'"))) {
      const size_t open = at_++;
      Unescape([quote = text_[open]](char c) { return c != quote; });
      *tag = text_.substr(open + 1, at_ - open - 1);
      return Expect(text_.substr(open, 1));
    }
    if (Skip("\"")) {
      *tag = Unescape([](char c) { return c != '"'; });
      return Expect("\"");
    }
    if (Sees("*") || Sees("w'")) {
      return Error(is_full_ ? "of the wildcards, only a first and a final '*' are supported"
                            : "of the wildcards, only a final '*' is supported");
    }
    // White space belongs to the tag only between its words.
    const auto in_word = [](char c) {
      return !IsSpace(c) && c != '|' && c != '{' && c != '}' && c != '*';
    };
    for (std::string_view gap;;) {
      const std::string word = Unescape(in_word);
      if (word.empty()) return tag->empty() ? Error("expected a tag") : Status::Ok();
      tag->append(gap).append(word);
      const size_t word_end = at_;
      AtEnd();
      gap = text_.substr(word_end, at_ - word_end);
    }
  }

  Status TakeBound(Bound* bound) {
    bound->open = Skip("(");
    return TakeNumber(&bound->number);
  }

  Result<Condition> Circle(size_t field) {
    types::GeoShape circle;
    const size_t offset = at_;
    for (double* number : {&circle.centre.longitude, &circle.centre.latitude, &circle.radius}) {
      RETURN_IF_ERROR(TakeNumber(number));
      Skip(",");
    }
    if (!IsValid(circle)) return ErrorAt(offset, fmt::format("expected {}", kValidCircle));
    std::string unit;
    RETURN_IF_ERROR(TakeValue(&unit));
    if (!SetUnit(unit, &circle)) return Error(fmt::format("expected {}", kValidUnit));
    RETURN_IF_ERROR(Expect("]"));
    return PointsWithin(field, circle);
  }

  Result<Condition> Range(const Subject& subject) {
    if (is_full_ && SkipKeyword("VECTOR_RANGE")) {
      if (!subject.number) return ErrorAt(subject.offset, "expected a VECTOR field");
      RETURN_IF_ERROR(CheckType(subject, FieldType::kVector));
      return TakeVectorRange(*this, *subject.number, &query_);
    }
    if (subject.number && definition_.fields[*subject.number].type == FieldType::kGeo) {
      return Circle(*subject.number);
    }
    RETURN_IF_ERROR(CheckType(subject, FieldType::kNumeric));
    Bound low;
    RETURN_IF_ERROR(TakeBound(&low));
    Bound high = low;
    if (Skip(",") || !Sees("]")) RETURN_IF_ERROR(TakeBound(&high));
    if (!Skip("]"))
      return Error(is_full_ ? "expected ']'" : "expected ']'; GEO queries are not supported");
    return On(subject, Between(low.AsLow(), high.AsEnd()));
  }

  Result<Condition> Comparison(const Subject& subject) {
    const bool differs = Skip("!=");
    const bool equals = differs || Skip("==");
    const bool below = !equals && Skip("<");
    if (!equals && !below && !Skip(">")) return Error("expected ':' or a comparison");
    RETURN_IF_ERROR(CheckType(subject, FieldType::kNumeric));
    Bound bound{.open = !equals && !Skip("=")};
    RETURN_IF_ERROR(TakeNumber(&bound.number));
    Condition condition =
        On(subject, Between(below ? "" : bound.AsLow(),
                            below || equals ? bound.AsEnd() : std::string(kAboveTerms)));
    return differs ? Condition::Not(std::move(condition)) : std::move(condition);
  }

  const Rules& rules_ = RulesOf(options_.rule_set);
  const bool regroups_ = options_.dialect == 1 && rules_.regroups_dialect_1;
  const bool is_full_ = rules_.has_all_types;
  size_t depth_ = 0;
  Query query_;
  std::optional<Language> language_;
  // Where words are looked for: in the innermost parentheses, and at this point.
  FieldSet group_fields_ = definition_.FieldsOf(FieldType::kText) & options_.text_fields;
  FieldSet text_fields_ = group_fields_;
};

bool ParseBound(std::string_view text, Bound* bound) {
  bound->open = text.starts_with('(');
  return ParseDouble(text.substr(bound->open ? 1 : 0), &bound->number);
}

}  // namespace

QueryOptions QueryOptions::For(const engine::View& view) {
  engine::ClusterSettings settings;
  const commands::RuleSet rule_set = commands::RuleSetOf(view, &settings);
  const bool is_exact =
      view.machine_version() >= engine::kExactAggregates && RulesOf(rule_set).has_all_types;
  return {.dialect =
              is_exact ? static_cast<uint64_t>(settings.Shared<SharedValues>().default_dialect) : 1,
          .rule_set = rule_set,
          .is_exact = is_exact,
          .is_like_redis = is_exact && view.machine_version() >= engine::kRedisAggregates,
          .keeps_values = is_exact && view.machine_version() >= engine::kWholeValues,
          .in_apply = view.in_apply()};
}

Result<Query> ParseQuery(std::string_view text, const Definition& definition,
                         const QueryOptions& options) {
  if (text.size() > kMaxQueryBytes) return QueryTooLong();
  return QueryParser(text, definition, options).Run();
}

Result<Condition> ParseFilter(std::string_view field, std::string_view min, std::string_view max,
                              const Definition& definition) {
  const std::optional<size_t> number = definition.FindField(field);
  if (!number || definition.fields[*number].type != FieldType::kNumeric ||
      definition.fields[*number].Has(kNoIndex)) {
    return Refusal("ERR FILTER needs an indexed NUMERIC field, not {}", Quoted(field));
  }
  Bound low, high;
  if (!ParseBound(min, &low) || !ParseBound(max, &high)) {
    return Refusal("ERR FILTER needs two numbers");
  }
  return Condition::Terms(*number, Between(low.AsLow(), high.AsEnd()));
}

Result<Condition> ParseGeoFilter(commands::Args args, const Definition& definition) {
  const std::optional<size_t> number = definition.FindField(args[0]);
  if (!number || !definition.FieldsOf(FieldType::kGeo)[*number]) {
    return Refusal("ERR GEOFILTER needs an indexed GEO field, not {}", Quoted(args[0]));
  }
  types::GeoShape circle;
  if (!ParseDouble(args[1], &circle.centre.longitude) ||
      !ParseDouble(args[2], &circle.centre.latitude) || !ParseDouble(args[3], &circle.radius) ||
      !IsValid(circle) || !SetUnit(args[4], &circle)) {
    return Refusal("ERR GEOFILTER needs {} with {}", kValidCircle, kValidUnit);
  }
  return PointsWithin(*number, circle);
}

}  // namespace metastore::search
