#include "base/parse.h"

#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <string>

#include "base/os/parsing.h"

namespace metastore {
namespace {

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

// A decimal magnitude without leading zeros.
bool ParseMagnitude(std::string_view digits, uint64_t* value) {
  if (digits.empty() || digits.size() > 20) return false;
  if (digits[0] == '0' && digits.size() > 1) return false;
  uint64_t result = 0;
  for (char c : digits) {
    if (!IsDigit(c)) return false;
    if (__builtin_mul_overflow(result, uint64_t{10}, &result)) return false;
    if (__builtin_add_overflow(result, static_cast<uint64_t>(c - '0'), &result)) return false;
  }
  *value = result;
  return true;
}

// strtod wants a NUL at the end; longer texts than any sensible number go to the heap.
bool ParseWithStrtod(std::string_view text, double* value) {
  if (text.empty() || IsSpace(text[0])) return false;
  char small[64];
  std::string large;
  const char* begin = small;
  if (text.size() < sizeof small) {
    std::memcpy(small, text.data(), text.size());
    small[text.size()] = '\0';
  } else {
    large = text;
    begin = large.c_str();
  }
  char* end;
  errno = 0;
  const double result = std::strtod(begin, &end);
  // A NUL inside the text ends the conversion early and fails here too.
  if (static_cast<size_t>(end - begin) != text.size()) return false;
  if (errno == ERANGE && (std::isinf(result) || result == 0)) return false;
  if (std::isnan(result)) return false;
  *value = result;
  return true;
}

// Reads the rest of a double-quoted word, the closing quote included.
bool TakeDoubleQuoted(std::string_view* rest, std::string* word) {
  while (!rest->empty()) {
    const char c = rest->front();
    rest->remove_prefix(1);
    if (c == '"') return rest->empty() || IsSpace(rest->front());
    if (c != '\\' || rest->empty()) {
      *word += c;
      continue;
    }
    const char escaped = rest->front();
    if (escaped == 'x' && rest->size() >= 3 && HexDigit((*rest)[1]) >= 0 &&
        HexDigit((*rest)[2]) >= 0) {
      *word += static_cast<char>(HexDigit((*rest)[1]) * 16 + HexDigit((*rest)[2]));
      rest->remove_prefix(3);
      continue;
    }
    constexpr std::string_view kLetters = "nrtba";
    constexpr std::string_view kBytes = "\n\r\t\b\a";
    const size_t known = kLetters.find(escaped);
    *word += known == kLetters.npos ? escaped : kBytes[known];
    rest->remove_prefix(1);
  }
  return false;
}

bool TakeSingleQuoted(std::string_view* rest, std::string* word) {
  while (!rest->empty()) {
    char c = rest->front();
    rest->remove_prefix(1);
    if (c == '\'') return rest->empty() || IsSpace(rest->front());
    if (c == '\\' && !rest->empty() && rest->front() == '\'') {
      c = '\'';
      rest->remove_prefix(1);
    }
    *word += c;
  }
  return false;
}

// Reads a word up to the space behind it.
bool TakeWord(std::string_view* rest, std::string* word) {
  constexpr std::string_view kEnds = " \n\r\t";
  while (!rest->empty() && kEnds.find(rest->front()) == kEnds.npos) {
    const char c = rest->front();
    rest->remove_prefix(1);
    if (c == '"') return TakeDoubleQuoted(rest, word);
    if (c == '\'') return TakeSingleQuoted(rest, word);
    *word += c;
  }
  return true;
}

}  // namespace

bool ParseInt64(std::string_view text, int64_t* value) {
  bool negative = !text.empty() && text[0] == '-';
  if (negative) text.remove_prefix(1);
  uint64_t magnitude;
  if (!ParseMagnitude(text, &magnitude)) return false;
  constexpr uint64_t kMax = std::numeric_limits<int64_t>::max();
  if (negative) {
    if (magnitude == 0 || magnitude > kMax + 1) return false;
    *value = static_cast<int64_t>(-magnitude);
  } else {
    if (magnitude > kMax) return false;
    *value = static_cast<int64_t>(magnitude);
  }
  return true;
}

bool ParseUint64(std::string_view text, uint64_t* value) { return ParseMagnitude(text, value); }

bool ParseDouble(std::string_view text, double* value) {
  // Plain decimals, nearly all there are, go the fast way; it rounds as strtod does. What it does
  // not take whole (hexadecimal, "inf", "+1", denormals that need errno) strtod decides.
  if (!text.empty() && (IsDigit(text[0]) || text[0] == '-' || text[0] == '.')) {
    double result;
    if (os::ParseDecimal(text, &result) && std::isfinite(result)) {
      *value = result;
      return true;
    }
  }
  return ParseWithStrtod(text, value);
}

bool ParseMemorySize(std::string_view text, uint64_t* bytes) {
  size_t digits = 0;
  while (digits < text.size() && IsDigit(text[digits])) ++digits;
  if (digits == 0) return false;
  uint64_t number = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + digits, number);
  if (error != std::errc() || end != text.data() + digits) return false;

  std::string_view unit = text.substr(digits);
  uint64_t factor;
  if (unit.empty() || EqualsIgnoreCase(unit, "b")) {
    factor = 1;
  } else if (EqualsIgnoreCase(unit, "k")) {
    factor = 1000;
  } else if (EqualsIgnoreCase(unit, "kb")) {
    factor = uint64_t{1} << 10;
  } else if (EqualsIgnoreCase(unit, "m")) {
    factor = 1000 * 1000;
  } else if (EqualsIgnoreCase(unit, "mb")) {
    factor = uint64_t{1} << 20;
  } else if (EqualsIgnoreCase(unit, "g")) {
    factor = 1000 * 1000 * 1000;
  } else if (EqualsIgnoreCase(unit, "gb")) {
    factor = uint64_t{1} << 30;
  } else {
    return false;
  }
  uint64_t result;
  if (__builtin_mul_overflow(number, factor, &result)) return false;
  *bytes = result;
  return true;
}

bool EqualsIgnoreCase(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  for (size_t i = 0; i < a.size(); ++i) {
    if (ToLowerAscii(a[i]) != ToLowerAscii(b[i])) return false;
  }
  return true;
}

std::vector<std::string> SplitAtAny(std::string_view text, std::string_view separators) {
  std::vector<std::string> words;
  while (!text.empty()) {
    size_t end = std::min(text.find_first_of(separators), text.size());
    if (end > 0) words.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return words;
}

bool SplitWords(std::string_view line, std::vector<std::string>* words) {
  words->clear();
  while (true) {
    while (!line.empty() && IsSpace(line.front())) line.remove_prefix(1);
    if (line.empty()) return true;
    if (!TakeWord(&line, &words->emplace_back())) return false;
  }
}

int HexDigit(char c) {
  if (IsDigit(c)) return c - '0';
  c = ToLowerAscii(c);
  return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

}  // namespace metastore
