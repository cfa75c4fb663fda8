//   path     := '$' segment*                 a legacy path omits the '$', and may omit a first '.'
//   segment  := ('.' | '..') (name | '*' | brackets) | brackets
//   brackets := '[' selector (',' selector)* ']'
//   selector := string | '*' | integer | [integer] ':' [integer] [':' [integer]] | '?' or
//   or       := and ('||' and)*
//   and      := test ('&&' test)*
//   test     := '!' test | '(' or ')' | operand [comparison operand]
//   operand  := ('@' | '$') segment* | string | number | 'true' | 'false' | 'null'
#include "features/json/path.h"

#include <algorithm>
#include <charconv>

#include "base/parse.h"
#include "base/text/encodings.h"
#include "features/json/parser.h"
#include "features/json/text.h"

namespace metastore::json {
namespace {

constexpr size_t kDigitsOfLargeIntegers = 19;
constexpr std::string_view kEndsName = ".[";
constexpr std::string_view kEndsNameInFilter = ".[](),=!<>&| \t\r\n";

// After an error the rest of the text is dropped, which ends all loops.
class PathParser {
 public:
  PathParser(std::string_view text, Work* work) : text_(text), rest_(text), work_(work) {}

  Result<Path> Run() {
    work_->Charge(2 * text_.size());
    path_.legacy = Path::IsLegacy(text_);
    if (text_ == "$" || text_ == ".") return std::move(path_);
    if (!path_.legacy) {
      Take("$");
    } else if (!rest_.starts_with('.') && !rest_.starts_with('[')) {
      path_.segments.push_back({false, {Dotted()}});
    }
    ReadSegments(&path_.segments);
    if (!rest_.empty()) Fail("expected '.' or '['");
    if (!error_.ok()) return error_;
    return std::move(path_);
  }

 private:
  void Fail(std::string_view cause) {
    if (error_.ok()) {
      error_ = Error("ERR invalid JSON path at byte " +
                     std::to_string(text_.size() - rest_.size()) + ": " + std::string(cause));
    }
    rest_ = {};
  }
  bool Take(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  void SkipSpaces() {
    while (!rest_.empty() && IsSpace(rest_[0])) rest_.remove_prefix(1);
  }
  bool TakeToken(std::string_view word) {
    SkipSpaces();
    return Take(word);
  }
  bool AtQuote() const { return rest_.starts_with('"') || rest_.starts_with('\''); }

  void ReadSegments(std::vector<Segment>* segments) {
    while (rest_.starts_with('.') || rest_.starts_with('[')) {
      Segment& segment = segments->emplace_back();
      segment.descends = Take("..");
      if (!segment.descends) Take(".");
      if (!Take("[")) {
        segment.selectors.push_back(Dotted());
        continue;
      }
      do {
        segment.selectors.push_back(Bracketed());
      } while (TakeToken(","));
      if (!TakeToken("]")) Fail("expected ',' or ']'");
    }
  }

  Selector Dotted() {
    const std::string_view name =
        rest_.substr(0, rest_.find_first_of(depth_ == 0 ? kEndsName : kEndsNameInFilter));
    rest_.remove_prefix(name.size());
    if (name.empty()) Fail("expected a name");
    return name == "*" ? Selector() : Named(name);
  }

  static Selector Named(std::string_view name) {
    Selector selector{Selector::kName};
    AppendEscaped(name, &selector.name);
    return selector;
  }

  Selector Bracketed() {
    if (TakeToken("*")) return {};
    if (Take("?")) return {Selector::kFilter, {}, static_cast<int64_t>(Nested())};
    if (AtQuote()) return Named(Quoted());
    const std::optional<int64_t> start = Integer();
    if (!TakeToken(":")) {
      if (!start) Fail("expected a quoted name, an index, a slice, '*' or a filter");
      return {Selector::kIndex, {}, start.value_or(0)};
    }
    Selector slice{Selector::kSlice, {}, start.value_or(0), Integer().value_or(INT64_MAX)};
    if (TakeToken(":")) slice.step = Integer().value_or(1);
    if (slice.step <= 0) Fail("the step of a slice must be positive");
    return slice;
  }

  std::optional<int64_t> Integer() {
    SkipSpaces();
    int64_t value = 0;
    const auto [end, error] = std::from_chars(rest_.begin(), rest_.end(), value);
    if (error == std::errc::result_out_of_range) Fail("the index is out of range");
    if (error != std::errc()) return std::nullopt;
    rest_.remove_prefix(static_cast<size_t>(end - rest_.begin()));
    return value;
  }

  // An escape that JSON lacks keeps its backslash, so that patterns can contain \d or \. directly.
  std::string Quoted() {
    const char quote = rest_[0];
    std::string json = "\"";
    size_t at = 1;
    for (; at < rest_.size() && rest_[at] != quote; ++at) {
      const char next = rest_[at] == '\\' && at + 1 < rest_.size() ? rest_[at + 1] : ' ';
      if (next == '\'') {
        json += rest_[++at];
      } else if (std::string_view("\"\\/bfnrtu").find(next) != rest_.npos) {
        json.append(rest_.substr(at++, 2));
      } else {
        AppendEscaped(rest_.substr(at, 1), &json);
      }
    }
    const Result<Text> text = ParseText(json + '"');
    if (at == rest_.size() || !text.ok()) {
      Fail("the string is unterminated or has a bad escape");
      return {};
    }
    rest_.remove_prefix(at + 1);
    return Unescape(Inside(text->canonical));
  }

  size_t Add(Condition condition) {
    path_.conditions.push_back(std::move(condition));
    return path_.conditions.size() - 1;
  }

  size_t Nested(bool negates = false) {
    if (++depth_ > kMaxFilterDepth) Fail("filters may be nested at most 16 deep");
    const size_t condition = negates ? Add({Condition::kNot, {Test()}}) : Joined(Condition::kOr);
    --depth_;
    return condition;
  }

  size_t Joined(Condition::Type type) {
    const bool is_or = type == Condition::kOr;
    std::vector<size_t> parts;
    do {
      parts.push_back(is_or ? Joined(Condition::kAnd) : Test());
    } while (TakeToken(is_or ? "||" : "&&"));
    return parts.size() == 1 ? parts[0] : Add({type, std::move(parts)});
  }

  size_t Test() {
    if (TakeToken("!")) return Nested(/*negates=*/true);
    if (Take("(")) {
      const size_t condition = Nested();
      if (!TakeToken(")")) Fail("expected ')'");
      return condition;
    }
    Condition condition;
    condition.left = ReadOperand();
    condition.type = Comparison();
    if (condition.type != Condition::kExists) {
      condition.right = ReadOperand();
    } else if (condition.left.type == Operand::kLiteral) {
      Fail("expected a comparison");
    }
    if (condition.type == Condition::kMatches) CompilePattern(&condition);
    return Add(std::move(condition));
  }

  Condition::Type Comparison() {
    static constexpr std::pair<std::string_view, Condition::Type> kComparisons[] = {
        {"==", Condition::kEqual},       {"!=", Condition::kNotEqual},
        {"<=", Condition::kLessOrEqual}, {">=", Condition::kGreaterOrEqual},
        {"<", Condition::kLess},         {">", Condition::kGreater},
        {"=~", Condition::kMatches}};
    for (const auto& [word, type] : kComparisons) {
      if (TakeToken(word)) return type;
    }
    return Condition::kExists;
  }

  Operand ReadOperand() {
    Operand operand;
    if (TakeToken("@")) operand.type = Operand::kCurrent;
    if (operand.type == Operand::kLiteral && Take("$")) operand.type = Operand::kRoot;
    if (operand.type != Operand::kLiteral) {
      ReadSegments(&operand.segments);
    } else if (AtQuote()) {
      operand.literal = Quote(Quoted());
    } else {
      const std::string_view word =
          rest_.substr(0, rest_.find_first_of(kEndsNameInFilter.substr(1)));
      // Only these words can depend on the rules, which cost a read.
      const bool may_differ = word == "-0" || word.size() >= kDigitsOfLargeIntegers;
      Result<Text> text = may_differ ? ParseText(word, work_->rules()) : ParseText(word);
      rest_.remove_prefix(text.ok() ? word.size() : 0);
      if (!text.ok()) Fail("expected '@', '$' or a literal");
      if (text.ok()) operand.literal = std::move(text->canonical);
    }
    return operand;
  }

  void CompilePattern(Condition* condition) {
    if (!condition->right.literal.starts_with('"')) return;
    if (++patterns_ > kMaxPatternsPerPath) return Fail("more than 16 regular expressions");
    Result<Regex> regex = Regex::Compile(Unescape(Inside(condition->right.literal)), work_);
    if (!regex.ok()) return Fail("the regular expression has " + regex.status().message());
    condition->pattern = std::move(*regex);
  }

  const std::string_view text_;
  std::string_view rest_;
  Work* const work_;
  Path path_;
  Status error_;
  size_t depth_ = 0;
  size_t patterns_ = 0;
};

uint64_t BytesOf(const std::vector<Segment>& segments) {
  uint64_t bytes = 0;
  for (const Segment& segment : segments) {
    bytes += 64;
    for (const Selector& selector : segment.selectors) bytes += 128 + selector.name.size();
  }
  return bytes;
}

}  // namespace

Result<Path> Path::Parse(std::string_view text, Work* work) {
  if (text.size() > kMaxPathBytes) return Limit("ERR the JSON path exceeds the limit of 64 KB");
  if (!IsUtf8(text)) return Error("ERR the JSON path is not valid UTF-8");
  Work unlimited(nullptr, UINT64_MAX);
  return PathParser(text, work != nullptr ? work : &unlimited).Run();
}

uint64_t Path::bytes() const {
  uint64_t bytes = BytesOf(segments);
  for (const Condition& condition : conditions) {
    bytes += 512 + (condition.pattern ? condition.pattern->bytes() : 0);
    for (const Operand* operand : {&condition.left, &condition.right}) {
      bytes += operand->literal.size() + BytesOf(operand->segments);
    }
  }
  return bytes;
}

bool Path::IsSingular() const {
  return std::ranges::all_of(segments, [](const Segment& segment) {
    const Selector::Type type = segment.selectors[0].type;
    return !segment.descends && segment.selectors.size() == 1 &&
           (type == Selector::kName || type == Selector::kIndex);
  });
}

}  // namespace metastore::json
