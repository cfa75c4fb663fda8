// The results of x86-64 where C++ and IEEE 754 leave the choice to the processor: conversions of
// doubles that are out of range, and the bits of a NaN. Scripts and commands can store them, so
// replicas on every processor use these functions. Redis gives the same results on x86-64.
#pragma once

#include <bit>
#include <cstdint>

namespace metastore::x86 {

// These round toward zero. NaN and values out of range give the lowest integer; arm64 saturates.
constexpr int32_t ToInt32(double x) {
  return x >= -0x1p31 && x < 0x1p31 ? static_cast<int32_t>(x) : INT32_MIN;
}
constexpr int64_t ToInt64(double x) {
  return x >= -0x1p63 && x < 0x1p63 ? static_cast<int64_t>(x) : INT64_MIN;
}

// Negative values wrap around, and values from 2^64 on give 0.
constexpr uint64_t ToUint64(double x) {
  if (x >= 0x1p64) return 0;
  return x >= 0x1p63 ? static_cast<uint64_t>(x) : static_cast<uint64_t>(ToInt64(x));
}

// The result of an invalid operation such as 0/0. It prints as "-nan"; arm64's is positive.
inline constexpr double kInvalid = std::bit_cast<double>(uint64_t{0xfff8} << 48);

// The NaN that an operation on a and b yields: the first operand that is one, made quiet.
constexpr double NanOf(double a, double b) {
  constexpr uint64_t kQuietBit = uint64_t{1} << 51;
  const double nan = __builtin_isnan(a) ? a : __builtin_isnan(b) ? b : kInvalid;
  return std::bit_cast<double>(std::bit_cast<uint64_t>(nan) | kQuietBit);
}

}  // namespace metastore::x86
