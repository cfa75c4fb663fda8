#include "base/text/operator_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "base/parse.h"

namespace metastore {
namespace {

constexpr uint64_t kMaxSeconds = 253'402'300'799;  // the end of the year 9999

bool TakeOneOf(std::string_view* in, std::string_view choices) {
  if (in->empty() || choices.find(in->front()) == std::string_view::npos) return false;
  in->remove_prefix(1);
  return true;
}

std::string_view TakeDigits(std::string_view* in, size_t max_digits = SIZE_MAX) {
  const std::string_view digits =
      in->substr(0, std::min(in->find_first_not_of("0123456789"), max_digits));
  in->remove_prefix(digits.size());
  return digits;
}

bool TakeField(std::string_view* in, size_t width, int max, int* value) {
  const std::string_view digits = TakeDigits(in, width);
  *value = 0;
  for (const char digit : digits) *value = *value * 10 + (digit - '0');
  return digits.size() == width && *value <= max;
}

// Rounds down, like the stamps of entries: nothing written after the given time is included.
bool TakeFraction(std::string_view* in, int* ms) {
  *ms = 0;
  if (!TakeOneOf(in, ".,")) return true;
  const std::string_view digits = TakeDigits(in);
  for (size_t i = 0; i < 3; ++i) *ms = *ms * 10 + (i < digits.size() ? digits[i] - '0' : 0);
  return !digits.empty();
}

bool TakeZone(std::string_view* in, int* east_s) {
  *east_s = 0;
  if (TakeOneOf(in, "Zz")) return true;
  const int sign = in->starts_with('-') ? -1 : 1;
  int hours = 0, minutes = 0;
  if (!TakeOneOf(in, "+-") || !TakeField(in, 2, 23, &hours)) return false;
  TakeOneOf(in, ":");
  if (!TakeField(in, 2, 59, &minutes)) return false;
  *east_s = sign * (hours * 60 + minutes) * 60;
  return true;
}

std::optional<int64_t> ParseDate(std::string_view in) {
  std::tm tm = {};
  int year = 0, month = 0, ms = 0, east_s = 0;
  const bool valid = TakeField(&in, 4, 9999, &year) && TakeOneOf(&in, "-") &&
                     TakeField(&in, 2, 12, &month) && TakeOneOf(&in, "-") &&
                     TakeField(&in, 2, 31, &tm.tm_mday) && TakeOneOf(&in, "Tt ") &&
                     TakeField(&in, 2, 23, &tm.tm_hour) && TakeOneOf(&in, ":") &&
                     TakeField(&in, 2, 59, &tm.tm_min) && TakeOneOf(&in, ":") &&
                     TakeField(&in, 2, 59, &tm.tm_sec) && TakeFraction(&in, &ms) &&
                     TakeZone(&in, &east_s) && in.empty();
  if (!valid) return std::nullopt;
  tm.tm_year = year - 1900;
  tm.tm_mon = month - 1;
  const int64_t seconds = ::timegm(&tm) - east_s;
  // timegm moves a date such as February 30 into the next month.
  if (tm.tm_mon != month - 1 || seconds < 0) return std::nullopt;
  return seconds * 1000 + ms;
}

std::optional<int64_t> ParseTime(std::string_view in) {
  if (!TakeOneOf(&in, "@")) return ParseDate(in);
  uint64_t seconds = 0;
  int ms = 0;
  const bool valid = ParseUint64(TakeDigits(&in), &seconds) && seconds <= kMaxSeconds &&
                     TakeFraction(&in, &ms) && in.empty();
  if (!valid) return std::nullopt;
  return static_cast<int64_t>(seconds) * 1000 + ms;
}

}  // namespace

std::string FormatTime(int64_t unix_ms) {
  const std::time_t seconds = unix_ms / 1000;
  std::tm tm = {};
  ::gmtime_r(&seconds, &tm);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z", tm.tm_year + 1900, tm.tm_mon + 1,
                     tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, unix_ms % 1000);
}

std::string FormatSize(uint64_t bytes) {
  if (bytes < 1 << 20) return fmt::format("{} bytes", bytes);
  return fmt::format("{:.1f} MB", static_cast<double>(bytes) / (1 << 20));
}

Result<LogPoint> LogPoint::Parse(std::string_view text) {
  LogPoint point{.time_ms = ParseTime(text)};
  if (point.time_ms) return point;
  std::string_view in = text;
  const bool valid = ParseUint64(TakeDigits(&in), &point.index) &&
                     (in.empty() || (TakeOneOf(&in, ".") && ParseUint64(in, &point.command)));
  if (valid && point.index > 0 && point.command > 0) return point;
  return Status::InvalidArgument(
      fmt::format("'{}' is neither a log position (1234 or 1234.5) nor a time with a zone "
                  "(2026-01-02T03:04:05Z or @1767323045)",
                  text));
}

std::string LogPoint::ToString() const {
  if (time_ms) return FormatTime(*time_ms);
  return command == 1 ? std::to_string(index) : fmt::format("{}.{}", index, command);
}

}  // namespace metastore
