#include "base/os/parsing.h"

#include <cctype>
#include <cerrno>
#include <cmath>
#include <cstdlib>

namespace metastore::os {

#if METASTORE_LINUX

bool ParseTime(const std::string& text, const std::string& format, std::tm* parts) {
  return ::strptime(text.c_str(), format.c_str(), parts) != nullptr;
}

#else

// from_chars has no doubles before macOS 26.
bool ParseDecimal(std::string_view text, double* value) {
  if (text.empty() || text[0] == '+' || text.find_first_not_of("0123456789.eE+-") != text.npos) {
    return false;
  }
  const std::string terminated(text);
  char* end = nullptr;
  errno = 0;
  const double parsed = std::strtod(terminated.c_str(), &end);
  if (*end != 0 || std::isinf(parsed) || (parsed == 0 && errno == ERANGE)) return false;
  *value = parsed;
  return true;
}

// Reads Z, +hh, +hhmm or +hh:mm. Returns the rest of the text, or null.
static const char* TakeZone(const char* text, std::tm* parts) {
  while (std::isspace(static_cast<unsigned char>(*text)) != 0) ++text;
  parts->tm_gmtoff = 0;
  if (*text == 'Z') return text + 1;
  if (*text != '+' && *text != '-') return nullptr;
  const int sign = *text++ == '-' ? -1 : 1;
  const auto is_digit = [](char each) { return each >= '0' && each <= '9'; };
  int digits = 0, number = 0;
  while (digits < 4 && is_digit(*text)) {
    number = 10 * number + *text++ - '0';
    if (++digits == 2 && *text == ':' && is_digit(text[1])) ++text;
  }
  if (digits == 2) number *= 100;
  if ((digits != 2 && digits != 4) || number % 100 >= 60) return nullptr;
  parts->tm_gmtoff = int64_t{sign} * (number / 100 * 3600 + number % 100 * 60);
  return text;
}

// On macOS, strptime converts a time with %z to the local zone.
bool ParseTime(const std::string& text, const std::string& format, std::tm* parts) {
  const char* rest = text.c_str();
  size_t begin = 0;
  for (size_t at = 0; (at = format.find('%', at)) != std::string::npos; at += 2) {
    if (format[at + 1] != 'z') continue;
    rest = ::strptime(rest, format.substr(begin, at - begin).c_str(), parts);
    if (rest != nullptr) rest = TakeZone(rest, parts);
    if (rest == nullptr) return false;
    begin = at + 2;
  }
  return ::strptime(rest, format.c_str() + begin, parts) != nullptr;
}

#endif

}  // namespace metastore::os
