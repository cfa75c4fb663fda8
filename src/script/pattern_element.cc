#include "script/pattern_element.h"

#include <string_view>

namespace metastore::script {
namespace {

using Kind = PatternElement::Kind;

constexpr size_t kSetBytesPerStep = 8;

// What %x matches, for every byte x. Classes are those of the C locale.
constexpr auto kEscapes = [] {
  using std::string_view_literals::operator""sv;
  struct Class {
    unsigned char letter;
    std::string_view ranges;  // pairs of first and last byte
  };
  constexpr Class kClasses[] = {
      {'l', "az"},       {'u', "AZ"},     {'a', "azAZ"},
      {'d', "09"},       {'w', "azAZ09"}, {'x', "afAF09"},
      {'p', "!/:@[`{~"}, {'s', "\t\r  "}, {'c', "\0\x1f\x7f\x7f"sv},
      {'z', "\0\0"sv},
  };
  std::array<ByteSet, 256> sets{};
  for (size_t byte = 0; byte < sets.size(); ++byte) sets[byte].Add(static_cast<uint8_t>(byte));
  for (const auto& [letter, ranges] : kClasses) {
    ByteSet set{};
    for (size_t i = 0; i < ranges.size(); i += 2) set.AddRange(ranges[i], ranges[i + 1]);
    sets[letter] = set;
    set.Invert();
    sets[letter - 'a' + 'A'] = set;
  }
  return sets;
}();

const ByteSet& Escape(unsigned char byte) { return kEscapes[byte]; }

// set    := '[' '^'? member+ ']'       the first member may be ']'
// member := '%' byte | byte '-' byte | byte
//
// Returns the end of the set, or null if it is not closed. One pass tracks the two rules apart,
// because a '%' that ends a range still keeps a following ']' from closing the set.
const char* CompileBrackets(const char* source, ByteSet* set) {
  const bool complement = source[1] == '^';
  const char* const first = source + (complement ? 2 : 1);
  enum class After : uint8_t { kMember, kLiteral, kDash, kPercent } state = After::kMember;
  bool quoted = true;
  for (const char* at = first; *at != '\0'; ++at) {
    const bool closes = *at == ']' && !quoted;
    quoted = *at == '%' && (!quoted || at == first);
    After next = After::kMember;
    if (state == After::kPercent) {
      set->Add(Escape(*at));
    } else if (state == After::kDash && !closes) {
      set->AddRange(at[-2], *at);
    } else if (state == After::kDash) {
      set->Add(at[-2]);
      set->Add('-');
    } else if (state == After::kLiteral && *at == '-') {
      next = After::kDash;
    } else {
      if (state == After::kLiteral) set->Add(at[-1]);
      next = *at == '%' ? After::kPercent : After::kLiteral;
    }
    state = next;
    if (closes) {
      if (complement) set->Invert();
      return at + 1;
    }
  }
  return nullptr;
}

const char* CompileSet(const char* source, PatternElement* element) {
  element->set = {};
  element->next = source + 1;
  if (*source == '[') {
    element->next = CompileBrackets(source, &element->set);
    if (element->next == nullptr) return "malformed pattern (missing ']')";
  } else if (*source == '%') {
    if (source[1] == '\0') return "malformed pattern (ends with '%%')";
    element->set = Escape(*element->next++);
  } else if (*source == '.') {
    element->set.Invert();
  } else {
    element->set.Add(*source);
  }
  element->set_steps = static_cast<uint32_t>((element->next - source) / kSetBytesPerStep);
  return nullptr;
}

// The repetition that each byte selects when it follows a set.
constexpr auto kRepetitions = [] {
  std::array<Kind, 256> kinds{};
  kinds.fill(Kind::kOne);
  kinds['?'] = Kind::kOptional;
  kinds['*'] = Kind::kZeroOrMore;
  kinds['+'] = Kind::kOneOrMore;
  kinds['-'] = Kind::kFewest;
  return kinds;
}();

}  // namespace

const char* CompilePatternElement(const char* source, PatternElement* element) {
  const auto emit = [&](Kind kind, size_t length) -> const char* {
    element->kind = kind;
    element->next = source + length;
    return nullptr;
  };
  if (*source == '(') return source[1] == ')' ? emit(Kind::kPosition, 2) : emit(Kind::kOpen, 1);
  if (*source == ')') return emit(Kind::kClose, 1);
  if (*source == '$' && source[1] == '\0') return emit(Kind::kEndOfText, 1);
  const char escaped = *source == '%' ? source[1] : '\0';
  if (escaped >= '0' && escaped <= '9') {
    element->operands[0] = escaped;
    return emit(Kind::kBackReference, 2);
  }
  if (escaped == 'b') {
    if (source[2] == '\0' || source[3] == '\0') return "unbalanced pattern";
    std::copy_n(source + 2, 2, element->operands);
    return emit(Kind::kBalanced, 4);
  }
  if (escaped == 'f') {
    element->kind = Kind::kFrontier;
    return source[2] == '[' ? CompileSet(source + 2, element)
                            : "missing '[' after '%%f' in pattern";
  }
  if (const char* error = CompileSet(source, element)) return error;
  element->kind = kRepetitions[static_cast<unsigned char>(*element->next)];
  if (element->kind != Kind::kOne) ++element->next;
  return nullptr;
}

}  // namespace metastore::script
