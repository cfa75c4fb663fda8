// Times, sizes and log positions as operators read and write them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore {

// RFC 3339 in UTC, with milliseconds.
std::string FormatTime(int64_t unix_ms);
std::string FormatSize(uint64_t bytes);

// A place between two commands of the log: before the first entry stamped at or after `time_ms`, or
// before command number `command` of entry `index`.
struct LogPoint {
  // INDEX, INDEX.COMMAND, an RFC 3339 time, or @SECONDS since 1970 with an optional fraction.
  static Result<LogPoint> Parse(std::string_view text);
  std::string ToString() const;

  std::optional<int64_t> time_ms = {};
  uint64_t index = 0;
  uint64_t command = 1;
};

}  // namespace metastore
