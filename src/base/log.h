// The process's log: spdlog, one line per event. Call from any thread: a line that nobody takes is
// dropped and counted. The levels are spdlog's names: trace, debug, info, warning, error, critical,
// off.
#pragma once

#include <fmt/format.h>

#include <string>

#include "base/status.h"

namespace metastore::log {

enum class Format { kText, kJson };

// Sends the log to `file`, or to stdout when it is empty. A file that is renamed or removed is made
// anew by the next line. kInvalidArgument names a bad level, kIoError a file that cannot be opened.
// Without Init the log goes to stdout at level info.
Status Init(const std::string& level, const std::string& file, Format format = Format::kText);
Status SetLevel(const std::string& level);

enum class Level { kDebug, kInfo, kWarn, kError, kCritical };

// The functions below check their formats when they are compiled. This one is compiled once:
// spdlog's own templates put the whole of fmt into each file that logs.
void Write(Level level, fmt::string_view format, fmt::format_args args);

template <typename... T>
void debug(fmt::format_string<T...> format, T&&... args) {
  Write(Level::kDebug, format, fmt::make_format_args(args...));
}
template <typename... T>
void info(fmt::format_string<T...> format, T&&... args) {
  Write(Level::kInfo, format, fmt::make_format_args(args...));
}
template <typename... T>
void warn(fmt::format_string<T...> format, T&&... args) {
  Write(Level::kWarn, format, fmt::make_format_args(args...));
}
template <typename... T>
void error(fmt::format_string<T...> format, T&&... args) {
  Write(Level::kError, format, fmt::make_format_args(args...));
}
template <typename... T>
void critical(fmt::format_string<T...> format, T&&... args) {
  Write(Level::kCritical, format, fmt::make_format_args(args...));
}

}  // namespace metastore::log
