// Numbers as Redis prints them, without snprintf where it is hot. What a command stores is among
// them, so replicas must agree to the byte.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace metastore {

inline constexpr size_t kMaxInt64Chars = 20;
inline constexpr size_t kMaxDoubleChars = 32;

// Writes the decimal digits to `buffer` (of kMaxInt64Chars, no NUL) and returns how many there are.
size_t FormatInt64(int64_t value, char* buffer);
std::string FormatInt64(int64_t value);

// As Redis 7.2 shows scores: "3", "0.1", "1e-7", "100000000000000000", "5e+18", "-0", "inf",
// "-inf", "nan". It reads back as the same double. Buffer of kMaxDoubleChars, no NUL.
size_t FormatDouble(double value, char* buffer);
std::string FormatDouble(double value);

}  // namespace metastore
