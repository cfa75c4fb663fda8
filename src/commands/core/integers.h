// Whole numbers among the arguments, with Redis's errors.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/parse.h"
#include "base/status.h"
#include "commands/core/errors.h"

namespace metastore::commands {

inline Result<int64_t> ParseInteger(std::string_view text) {
  int64_t value;
  if (!ParseInt64(text, &value)) return Status(Code::kNotInteger);
  return value;
}

// Fails with `error` if the text is not a number of at least `least`, which is not negative.
inline Result<uint64_t> ParseAtLeast(std::string_view text, int64_t least, std::string_view error) {
  int64_t value;
  if (!ParseInt64(text, &value) || value < least) return errors::Custom(error);
  return static_cast<uint64_t>(value);
}

// One whose negative is a number, too: a count or a rank from the other end.
inline Result<int64_t> ParseEitherWay(std::string_view text) {
  int64_t value;
  if (!ParseInt64(text, &value)) return Status(Code::kNotInteger);
  if (value == INT64_MIN) {
    return errors::Custom(
        "ERR value is out of range, value must between -9223372036854775807 and "
        "9223372036854775807");
  }
  return value;
}

// One that fits into an int; larger numbers are told from other text.
inline Result<int> ParseInt(std::string_view text) {
  int64_t value;
  if (!ParseInt64(text, &value)) return Status(Code::kNotInteger);
  if (value < INT32_MIN || value > INT32_MAX) {
    return errors::Custom(
        "ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  return static_cast<int>(value);
}

}  // namespace metastore::commands
