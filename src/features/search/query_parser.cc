#include "features/search/query_parser.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "features/search/arguments.h"

namespace metastore::search {
namespace {

bool IsNameByte(char c) {
  const char lower = ToLowerAscii(c);
  return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
         static_cast<uint8_t>(c) >= 0x80;
}

Status QueryTooLong() {
  return Refusal("ERR a query, with its parameters, is limited to {} bytes", kMaxQueryBytes);
}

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

class QueryParser {
 public:
  QueryParser(std::string_view text, const Definition& definition, const QueryOptions& options)
      : text_(text), definition_(definition), options_(options) {}

  Result<Condition> Run() {
    Result<Condition> query = Alternatives();
    if (query.ok() && !AtEnd()) return Error("there is no '(' for this ')'");
    return query;
  }

 private:
  // The field that a condition names. Without a number, the condition matches nothing.
  struct Subject {
    std::optional<size_t> number;
    size_t offset = 0;
  };

  Status ErrorAt(size_t offset, std::string_view what) const {
    return Refusal("Syntax error at offset {} near {}: {}", offset,
                   Quoted(text_.substr(offset, 16)), what);
  }
  Status Error(std::string_view what) const { return ErrorAt(at_, what); }

  // These three pass white space first.
  bool AtEnd() {
    while (at_ < text_.size() && IsSpace(text_[at_])) ++at_;
    return at_ == text_.size();
  }
  bool Sees(std::string_view token) { return !AtEnd() && text_.substr(at_).starts_with(token); }
  bool Skip(std::string_view token) {
    const bool seen = Sees(token);
    if (seen) at_ += token.size();
    return seen;
  }
  Status Expect(std::string_view token) {
    return Skip(token) ? Status::Ok() : Error(fmt::format("expected '{}'", token));
  }

  // Reads while `accepts` holds. A backslash makes the next byte count as accepted.
  template <class Accepts>
  std::string Unescape(Accepts accepts) {
    std::string word;
    for (; at_ < text_.size(); word.push_back(text_[at_++])) {
      if (text_[at_] == '\\' && at_ + 1 < text_.size()) {
        ++at_;
      } else if (!accepts(text_[at_])) {
        break;
      }
    }
    return word;
  }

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
    } while (!AtEnd() && !Sees(")"));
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
      } while (!AtEnd() && !Sees("|") && !Sees(")"));
      alternatives.push_back(Condition::And(std::move(operands)));
    } while (Skip("|"));
    return Condition::Or(std::move(alternatives));
  }

  Result<Condition> Nested() {
    if (depth_ == kMaxQueryDepth) {
      return Error(fmt::format("a query is limited to {} levels of nesting", kMaxQueryDepth));
    }
    ++depth_;
    Result<Condition> operand = Operand();
    --depth_;
    return operand;
  }

  Result<Condition> Operand() {
    if (Skip("-")) {
      Result<Condition> operand = regroups_ ? Conjunction() : Nested();
      if (!operand.ok()) return operand;
      return Condition::Not(std::move(*operand));
    }
    if (!Skip("(")) return Simple();
    Result<Condition> inner = Alternatives();
    if (inner.ok()) RETURN_IF_ERROR(Expect(")"));
    return inner;
  }

  // Not inlined, so that the frames of the recursion stay small.
  [[gnu::noinline]] Result<Condition> Simple() {
    RETURN_IF_ERROR(CountTerm());
    if (Skip("*")) return Condition();
    if (Sees("=>")) return Error("VECTOR queries and query attributes are not supported");
    if (AtEnd() || Sees(")") || Sees("|")) return Error("expected a condition");
    const bool is_missing = Skip("ismissing(");
    if (!Sees("@")) return Error("TEXT search is not supported; use @field:{tag} or @field:[a b]");
    Subject subject;
    RETURN_IF_ERROR(TakeSubject(&subject));
    if (is_missing) {
      RETURN_IF_ERROR(Expect(")"));
      return Condition::Not(On(subject, TermSet::Everything()));
    }
    if (!Skip(":")) return Comparison(subject);
    if (Skip("{")) return Tags(subject);
    if (Skip("[")) return Range(subject);
    return Error("TEXT search is not supported; expected '{' or '['");
  }

  Status CountTerm() {
    if (++terms_ <= kMaxQueryTerms) return Status::Ok();
    return Error(fmt::format("a query is limited to {} tags and ranges", kMaxQueryTerms));
  }

  Status TakeSubject(Subject* subject) {
    subject->offset = at_++;
    const std::string name = Unescape(IsNameByte);
    if (name.empty()) return Error("expected the name of a field");
    const std::optional<size_t> number = definition_.FindField(name);
    if (number && !definition_.fields[*number].Has(kNoIndex)) subject->number = number;
    if (subject->number || options_.dialect == 1) return Status::Ok();
    return Refusal("Unknown field at offset {} near {}: it is not indexed", subject->offset,
                   Quoted(name));
  }

  Status CheckType(const Subject& subject, FieldType type) const {
    if (!subject.number || definition_.fields[*subject.number].type == type) return Status::Ok();
    return ErrorAt(subject.offset,
                   type == FieldType::kTag ? "expected a TAG field" : "expected a NUMERIC field");
  }

  static Condition On(const Subject& subject, TermSet terms) {
    return subject.number ? Condition::Terms(*subject.number, std::move(terms))
                          : Condition::Terms(0, {});
  }

  // The '$' has been passed.
  Status TakeParameter(std::string_view* value) {
    const size_t offset = at_ - 1;
    const std::string name = Unescape(IsNameByte);
    for (size_t i = 0; i + 1 < options_.parameters.size(); i += 2) {
      if (options_.parameters[i] != name) continue;
      *value = options_.parameters[i + 1];
      expanded_bytes_ += value->size();
      return expanded_bytes_ <= kMaxQueryBytes ? Status::Ok() : QueryTooLong();
    }
    return Refusal("No such parameter {} at offset {}", Quoted(name), offset);
  }

  Result<Condition> Tags(const Subject& subject) {
    RETURN_IF_ERROR(CheckType(subject, FieldType::kTag));
    const Field& field = definition_.fields[subject.number.value_or(0)];
    std::vector<Interval> intervals;
    do {
      if (!intervals.empty()) RETURN_IF_ERROR(CountTerm());
      std::string tag;
      RETURN_IF_ERROR(TakeTag(&tag));
      MemoryBudget::HoldElement(2 * tag.size());
      intervals.push_back(Skip("*") ? Interval::OfTagsWithPrefix(field, tag)
                                    : Interval::Of(TagTerm(field, tag)));
    } while (Skip("|"));
    RETURN_IF_ERROR(Expect("}"));
    return On(subject, TermSet(std::move(intervals)));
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
    if (Sees("*") || Sees("w'")) return Error("of the wildcards, only a final '*' is supported");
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

  Status TakeNumber(double* number) {
    const bool negates = Skip("-$");
    const size_t offset = at_;
    std::string_view digits;
    if (negates || Skip("+$") || Skip("$")) {
      RETURN_IF_ERROR(TakeParameter(&digits));
    } else {
      Unescape([](char c) { return IsNameByte(c) || c == '.' || c == '+' || c == '-'; });
      digits = text_.substr(offset, at_ - offset);
    }
    if (!ParseDouble(digits, number)) {
      return ErrorAt(offset, "expected a number");
    }
    if (negates) *number = -*number;
    return Status::Ok();
  }

  Status TakeBound(Bound* bound) {
    bound->open = Skip("(");
    return TakeNumber(&bound->number);
  }

  Result<Condition> Range(const Subject& subject) {
    RETURN_IF_ERROR(CheckType(subject, FieldType::kNumeric));
    Bound low;
    RETURN_IF_ERROR(TakeBound(&low));
    Bound high = low;
    if (Skip(",") || !Sees("]")) RETURN_IF_ERROR(TakeBound(&high));
    if (!Skip("]")) return Error("expected ']'; GEO queries are not supported");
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

  const std::string_view text_;
  const Definition& definition_;
  const QueryOptions& options_;
  const Rules& rules_ = RulesOf(options_.rule_set);
  const bool regroups_ = options_.dialect == 1 && rules_.regroups_dialect_1;
  size_t expanded_bytes_ = text_.size();  // with the values of the parameters
  size_t at_ = 0;
  size_t depth_ = 0;
  size_t terms_ = 0;
};

bool ParseBound(std::string_view text, Bound* bound) {
  bound->open = text.starts_with('(');
  return ParseDouble(text.substr(bound->open ? 1 : 0), &bound->number);
}

}  // namespace

Result<Condition> ParseQuery(std::string_view text, const Definition& definition,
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

}  // namespace metastore::search
