// Numbers and words as Redis reads them from arguments, stored values and configuration. Each
// function returns false, and leaves *value alone, unless the whole text is of its form.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace metastore {

// Redis's string2ll: decimal, optional '-', no '+', no leading zeros except "0" itself, no spaces.
// What it accepts is exactly what FormatInt64 writes.
bool ParseInt64(std::string_view text, int64_t* value);
bool ParseUint64(std::string_view text, uint64_t* value);

// What strtod accepts (hexadecimal floats, "inf", "+Infinity" in any case), without
// leading space. NaN, overflow and underflow to zero are refused.
bool ParseDouble(std::string_view text, double* value);

// Configuration sizes: "100", "100b", "1k" (1000), "1kb" (1024), "m", "mb", "g", "gb" in any case.
bool ParseMemorySize(std::string_view text, uint64_t* bytes);

// Redis's sdssplitargs: words between spaces; "double quotes" know \n \r \t \b \a \xHH and \c for
// any other c, 'single quotes' know \' only; a quote may open within a word, and ends it. False: a
// quote is not closed, or something follows it at once.
bool SplitWords(std::string_view line, std::vector<std::string>* words);

// The non-empty parts of `text` between any of the separators.
std::vector<std::string> SplitAtAny(std::string_view text, std::string_view separators);

// The value of a hexadecimal digit, or -1.
int HexDigit(char c);

// ASCII only, independent of the locale.
inline bool IsSpace(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
bool EqualsIgnoreCase(std::string_view a, std::string_view b);
inline char ToUpperAscii(char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; }
inline char ToLowerAscii(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }

}  // namespace metastore
