// The few digits that tell a double from all others, as Redis shows numbers since 7.2.
#pragma once

#include <cstddef>

namespace metastore {

inline constexpr size_t kMaxShortestChars = 25;

// "3.3", "0.00001", "1e-7", "-0", "100", "1e+8", "inf", "-nan". Whole numbers take the exponent,
// too, when it is much shorter: FormatDouble (format.h) is what clients are shown. Buffer of
// kMaxShortestChars, no NUL.
size_t FormatShortest(double value, char* buffer);

}  // namespace metastore
