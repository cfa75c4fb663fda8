#include "base/format.h"

#include <charconv>
#include <cmath>
#include <cstring>

#include "base/algorithms/shortest.h"

namespace metastore {
namespace {

size_t CopyWord(const char* word, char* buffer) {
  size_t size = std::strlen(word);
  std::memcpy(buffer, word, size);
  return size;
}

}  // namespace

size_t FormatInt64(int64_t value, char* buffer) {
  return std::to_chars(buffer, buffer + kMaxInt64Chars, value).ptr - buffer;
}

std::string FormatInt64(int64_t value) {
  char buffer[kMaxInt64Chars];
  return std::string(buffer, FormatInt64(value, buffer));
}

size_t FormatDouble(double value, char* buffer) {
  if (std::isnan(value)) return CopyWord("nan", buffer);
  if (std::isinf(value)) return CopyWord(value > 0 ? "inf" : "-inf", buffer);
  // Whole numbers have no exponent up to here. -0 is none of them: its sign would be lost.
  if (std::fabs(value) <= 0x1p62) {
    int64_t whole = static_cast<int64_t>(value);
    if (static_cast<double>(whole) == value && (whole != 0 || !std::signbit(value))) {
      return FormatInt64(whole, buffer);
    }
  }
  return FormatShortest(value, buffer);
}

std::string FormatDouble(double value) {
  char buffer[kMaxDoubleChars];
  return std::string(buffer, FormatDouble(value, buffer));
}

}  // namespace metastore
