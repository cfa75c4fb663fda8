// Parsers whose C and C++ libraries differ between systems. The results are those of Linux.
#pragma once

#include <charconv>
#include <ctime>
#include <string>
#include <string_view>

#include "base/os/platform.h"

namespace metastore::os {

// False unless all of the text is a decimal without a leading "+", and neither overflows nor rounds
// to zero. On Linux, "inf" and "nan" pass too.
#if METASTORE_LINUX
inline bool ParseDecimal(std::string_view text, double* value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *value);
  return error == std::errc() && end == text.data() + text.size();
}
#else
bool ParseDecimal(std::string_view text, double* value);
#endif

// strptime, where %z only sets tm_gmtoff.
bool ParseTime(const std::string& text, const std::string& format, std::tm* parts);

}  // namespace metastore::os
