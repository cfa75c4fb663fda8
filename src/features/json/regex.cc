#include "features/json/regex.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/parse.h"
#include "base/text/encodings.h"

namespace metastore::json {
namespace {

constexpr uint32_t kLastCodePoint = 0x10ffff;
constexpr uint32_t kNoCharacter = UINT32_MAX;

// The text is UTF-8 and not empty.
uint32_t TakeCodePoint(std::string_view* text) {
  const auto lead = static_cast<uint8_t>(text->front());
  const size_t length = lead < 0x80 ? 1 : Utf8CharacterBytes(*text);
  uint32_t code = length == 1 ? lead : lead & (0x7fu >> length);
  for (size_t i = 1; i < length; ++i) code = code << 6 | static_cast<uint32_t>((*text)[i] & 0x3f);
  text->remove_prefix(length);
  return code;
}

bool IsWordCharacter(uint32_t c) {
  return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_';
}

}  // namespace

// Jumps are relative, so a quantifier can copy the instructions of its operand. After an error the
// rest of the pattern is dropped, which ends all loops.
class Regex::Compiler {
 public:
  Compiler(std::string_view pattern, Work* work) : rest_(pattern), work_(work) {}

  Result<Regex> Run() {
    ignores_case_ = Take("(?i)");
    regex_.program_ = Alternatives(0);
    if (!rest_.empty()) Fail("an unmatched ')'");
    if (!error_.empty()) return Status::InvalidArgument(std::string(error_));
    return std::move(regex_);
  }

 private:
  using Code = std::vector<Instruction>;
  static constexpr size_t kUnbounded = SIZE_MAX;

  static int32_t Length(const Code& code) { return static_cast<int32_t>(code.size()); }

  void Fail(std::string_view cause) {
    if (error_.empty()) error_ = cause;
    rest_ = {};
  }
  bool Take(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  void Append(const Code& more, Code* code) {
    if (code->size() + more.size() > kMaxInstructions) return Fail("more than 4096 instructions");
    work_->Charge(1, more.size());
    code->insert(code->end(), more.begin(), more.end());
  }

  Code Alternatives(size_t depth) {
    Code code = Sequence(depth);
    while (Take("|")) {
      const Code other = Sequence(depth);
      work_->Charge(0, code.size());
      code.insert(code.begin(), {Op::kFork, Length(code) + 2});
      code.push_back({Op::kJump, Length(other) + 1});
      Append(other, &code);
    }
    return code;
  }

  Code Sequence(size_t depth) {
    Code code;
    while (!rest_.empty() && rest_[0] != '|' && rest_[0] != ')') {
      Append(Quantified(Atom(depth)), &code);
    }
    return code;
  }

  // x{n,m} becomes n copies of x, and then m - n copies that each begin with a fork past that copy.
  // Without an upper bound, a single such copy ends with a jump back to its fork.
  Code Quantified(Code atom) {
    size_t least = 0, most = kUnbounded;
    if (Take("+")) {
      least = 1;
    } else if (Take("?")) {
      most = 1;
    } else if (Take("{")) {
      most = least = Count();
      if (Take(",")) most = rest_.starts_with('}') ? kUnbounded : Count();
      if (!Take("}") || most < least) Fail("an invalid repetition");
    } else if (!Take("*")) {
      return atom;
    }
    // A lazy quantifier matches the same texts.
    Take("?");
    Code code;
    if (atom.empty()) return code;
    for (size_t i = 0; i < least && error_.empty(); ++i) Append(atom, &code);
    atom.insert(atom.begin(), {Op::kFork, Length(atom) + (most == kUnbounded ? 2 : 1)});
    if (most == kUnbounded) {
      atom.push_back({Op::kJump, -Length(atom)});
      most = least + 1;
    }
    for (size_t i = least; i < most && error_.empty(); ++i) Append(atom, &code);
    return code;
  }

  size_t Count() {
    const std::string_view digits = rest_.substr(0, rest_.find_first_not_of("0123456789"));
    rest_.remove_prefix(digits.size());
    uint64_t count = 0;
    if (!ParseUint64(digits, &count) || count > kMaxInstructions) Fail("an invalid repetition");
    return count;
  }

  Code Atom(size_t depth) {
    if (Take("(?:") || Take("(")) {
      if (depth == kMaxGroupDepth) Fail("more than 32 nested groups");
      if (rest_.starts_with('?')) Fail("an unsupported kind of group");
      Code code = Alternatives(depth + 1);
      if (!Take(")")) Fail("an unmatched '('");
      return code;
    }
    if (Take("^")) return {{Op::kStart}};
    if (Take("$")) return {{Op::kEnd}};
    if (Take("\\b")) return {{Op::kBoundary}};
    if (Take("\\B")) return {{Op::kNoBoundary}};
    if (std::string_view("*+?{").find(rest_[0]) != rest_.npos) Fail("nothing to repeat");
    regex_.classes_.push_back(Take(".")   ? Complement({{'\n', '\n'}})
                              : Take("[") ? Bracketed()
                                          : Normalized(Characters()));
    return {{Op::kClass, static_cast<int32_t>(regex_.classes_.size() - 1)}};
  }

  Class Bracketed() {
    const bool negated = Take("^");
    Class all;
    do {
      if (rest_.starts_with("[:")) Fail("an unsupported named class");
      Class part = Characters();
      if (IsSingle(part) && !rest_.starts_with("-]") && Take("-")) {
        const Class last = Characters();
        if (IsSingle(last) && last[0].first >= part[0].first) {
          part[0].second = last[0].first;
        } else {
          Fail("an invalid range");
        }
      }
      all.insert(all.end(), part.begin(), part.end());
    } while (error_.empty() && !Take("]"));
    all = Normalized(std::move(all));
    return negated ? Complement(all) : all;
  }

  // One character or escape.
  Class Characters() {
    const bool escaped = Take("\\");
    if (rest_.empty()) {
      Fail("an unexpected end");
      return {};
    }
    const uint32_t c = TakeCodePoint(&rest_);
    if (!escaped || !IsWordCharacter(c)) return {{c, c}};
    const char lower = ToLowerAscii(static_cast<char>(c));
    Class named;
    if (lower == 'd') named = {{'0', '9'}};
    if (lower == 's') named = {{'\t', '\r'}, {' ', ' '}};
    if (lower == 'w') named = {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}};
    if (!named.empty()) return lower == static_cast<char>(c) ? named : Complement(named);
    const size_t control = std::string_view("tnvfr").find(static_cast<char>(c));
    if (control == rest_.npos) Fail("an unsupported escape");
    const auto code = static_cast<uint32_t>('\t' + control);
    return {{code, code}};
  }

  static bool IsSingle(const Class& ranges) {
    return ranges.size() == 1 && ranges[0].first == ranges[0].second;
  }

  Class Normalized(Class ranges) const {
    for (size_t i = ignores_case_ ? ranges.size() : 0; i-- > 0;) {
      for (const uint32_t a : {uint32_t{'A'}, uint32_t{'a'}}) {
        const uint32_t first = std::max(ranges[i].first, a);
        const uint32_t last = std::min(ranges[i].second, a + 25);
        if (first <= last) ranges.emplace_back(first ^ 0x20, last ^ 0x20);
      }
    }
    std::ranges::sort(ranges);
    Class merged;
    for (const auto& range : ranges) {
      if (merged.empty() || range.first > merged.back().second) merged.push_back(range);
      merged.back().second = std::max(merged.back().second, range.second);
    }
    return merged;
  }

  static Class Complement(const Class& ranges) {
    Class others;
    uint32_t next = 0;
    for (const auto& [first, last] : ranges) {
      if (first > next) others.emplace_back(next, first - 1);
      next = last + 1;
    }
    if (next <= kLastCodePoint) others.emplace_back(next, kLastCodePoint);
    return others;
  }

  std::string_view rest_;
  Work* const work_;
  std::string_view error_;
  bool ignores_case_ = false;
  Regex regex_;
};

// Reads the text once, without backtracking. At each position, pending_ starts with the
// instructions that any match begun earlier has reached, and with instruction 0 for a match that
// begins here. Following them leads through forks, jumps and assertions to classes, and those that
// accept the next character fill advanced_. An instruction is followed at most once per position,
// which bounds the work and ends loops that consume nothing, such as (a*)*.
class Regex::Searcher {
 public:
  explicit Searcher(const Regex& regex) : regex_(regex), visited_at_(regex.program_.size()) {}

  bool Run(std::string_view text, Work* work) {
    work->Charge(Work::kMatchSteps, visited_at_.size());
    do {
      previous_ = next_;
      next_ = text.empty() ? kNoCharacter : TakeCodePoint(&text);
      ++position_;
      pending_.push_back(0);
      uint64_t steps = 0;
      for (; !pending_.empty(); ++steps) {
        const int32_t at = pending_.back();
        pending_.pop_back();
        if (at == std::ssize(regex_.program_)) return true;
        Follow(at);
      }
      work->Charge(steps);
      pending_.swap(advanced_);
    } while (next_ != kNoCharacter);
    return false;
  }

 private:
  void Follow(int32_t at) {
    if (std::exchange(visited_at_[static_cast<size_t>(at)], position_) == position_) return;
    const auto [op, argument] = regex_.program_[static_cast<size_t>(at)];
    if (op == Op::kClass) {
      const Class& ranges = regex_.classes_[static_cast<size_t>(argument)];
      const auto range = std::ranges::lower_bound(ranges, next_, {}, &Class::value_type::second);
      if (range != ranges.end() && range->first <= next_) advanced_.push_back(at + 1);
      return;
    }
    if (op == Op::kFork || op == Op::kJump) pending_.push_back(at + argument);
    if (Continues(op)) pending_.push_back(at + 1);
  }

  bool Continues(Op op) const {
    if (op == Op::kFork || op == Op::kJump) return op == Op::kFork;
    if (op == Op::kStart) return previous_ == kNoCharacter;
    if (op == Op::kEnd) return next_ == kNoCharacter;
    return (IsWordCharacter(previous_) != IsWordCharacter(next_)) == (op == Op::kBoundary);
  }

  const Regex& regex_;
  std::vector<uint32_t> visited_at_;  // for each instruction, the last position
  std::vector<int32_t> pending_;      // instructions to follow at this position
  std::vector<int32_t> advanced_;     // and at the next
  uint32_t position_ = 0;
  uint32_t previous_ = kNoCharacter;
  uint32_t next_ = kNoCharacter;
};

Result<Regex> Regex::Compile(std::string_view pattern, Work* work) {
  if (pattern.size() > kMaxPatternBytes) return Status::InvalidArgument("more than 1024 bytes");
  if (!IsUtf8(pattern)) return Status::InvalidArgument("invalid UTF-8");
  work->Charge(Work::kMatchSteps * (pattern.size() + 1));
  return Compiler(pattern, work).Run();
}

uint64_t Regex::bytes() const {
  uint64_t bytes = 16 * program_.size();
  for (const Class& ranges : classes_) bytes += 64 + 16 * ranges.size();
  return bytes;
}

bool Regex::Search(std::string_view text, Work* work) const {
  return Searcher(*this).Run(text, work);
}

}  // namespace metastore::json
