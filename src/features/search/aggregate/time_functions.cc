// The functions of expressions that are about dates. All are in UTC.
#include <chrono>
#include <cmath>
#include <ctime>

#include "base/memory_budget.h"
#include "base/os/parsing.h"
#include "base/parse.h"
#include "features/search/aggregate/functions.h"
#include "features/search/arguments.h"

namespace metastore::search {
namespace {

namespace chrono = std::chrono;

// These depend on neither the time zone nor the version of the C library. The locale is always C.
constexpr std::string_view kConversions = "aAbBdDeFHIjmMnpRStTuwyYz%";
constexpr size_t kMaxConvertedBytes = 10;
// Those that state machine 13 adds. strptime ignores or miscomputes weeks, so it gets fewer.
constexpr std::string_view kMoreParsed = "chklrxX";
constexpr std::string_view kMoreFormatted = "cCgGhklPrUVWxX";
constexpr size_t kMaxMoreConvertedBytes = 24;

chrono::sys_seconds TimeOf(Builtin::Values values) {
  return chrono::sys_seconds(
      chrono::seconds(std::llround(std::floor(std::get<double>(values[0])))));
}

std::tm DateOf(Builtin::Values values) {
  const auto day = chrono::floor<chrono::days>(TimeOf(values));
  const chrono::year_month_day date(day);
  const chrono::hh_mm_ss clock(TimeOf(values) - day);
  std::tm parts = {};
  parts.tm_year = static_cast<int>(date.year()) - 1900;
  parts.tm_mon = static_cast<int>(static_cast<unsigned>(date.month())) - 1;
  parts.tm_mday = static_cast<int>(static_cast<unsigned>(date.day()));
  parts.tm_wday = static_cast<int>(chrono::weekday(day).c_encoding());
  parts.tm_yday = static_cast<int>((day - chrono::sys_days(date.year() / 1 / 1)).count());
  parts.tm_hour = static_cast<int>(clock.hours().count());
  parts.tm_min = static_cast<int>(clock.minutes().count());
  parts.tm_sec = static_cast<int>(clock.seconds().count());
  return parts;
}

double SecondsOf(chrono::sys_seconds time) {
  return static_cast<double>(time.time_since_epoch().count());
}

template <class Unit>
double StartOf(Builtin::Values values) {
  return SecondsOf(chrono::floor<Unit>(TimeOf(values)));
}

double StartOfMonth(Builtin::Values values) {
  return SecondsOf(chrono::floor<chrono::days>(TimeOf(values)) -
                   chrono::days(DateOf(values).tm_mday - 1));
}

template <int std::tm::*kPart, int kBase = 0>
double PartOf(Builtin::Values values) {
  return DateOf(values).*kPart + kBase;
}

Status Unsupported(std::string_view conversion) {
  return Refusal("ERR the time conversion {} is not supported", Quoted(conversion));
}

bool IsAmong(char letter, std::string_view letters) {
  return letters.find(letter) != std::string_view::npos;
}

Status CheckConversions(const std::string& format, std::string_view more = {}) {
  for (size_t at = 0; (at = format.find('%', at)) != std::string::npos; at += 2) {
    if (IsAmong(format[at + 1], kConversions) || IsAmong(format[at + 1], more)) continue;
    return Unsupported(format.substr(at, 2));
  }
  return Status::Ok();
}

// Checks the format, and fills in the conversions for which strftime would use the node's time
// zone, or which only glibc has.
Status ResolveConversions(chrono::sys_seconds time, const std::tm& parts, std::string* format) {
  std::string resolved;
  for (size_t at = 0; at < format->size(); ++at) {
    const size_t start = at;
    if ((*format)[at] == '%') {
      const char flag = IsAmong((*format)[at + 1], "-_0^EO") ? (*format)[++at] : '\0';
      const char letter = (*format)[++at];
      if (flag == '\0' && IsAmong(letter, "sZ")) {
        resolved += letter == 'Z' ? "GMT" : std::to_string(time.time_since_epoch().count());
        continue;
      }
      const bool is_known = flag == '\0'
                                ? IsAmong(letter, kConversions) || IsAmong(letter, kMoreFormatted)
                            : flag == '^' ? IsAmong(letter, "aAbBhp")
                            : flag == 'E' ? IsAmong(letter, "cCxXyY")
                                          : IsAmong(letter, "deHIjklmMSuUVwWy");
      if (!is_known) return Unsupported(format->substr(start, at + 1 - start));
      if (flag == '^' || letter == 'P') {
        const char plain[] = {'%', letter == 'P' ? 'p' : letter, 0};
        char name[kMaxConvertedBytes + 1];
        const size_t size = std::strftime(name, sizeof name, plain, &parts);
        std::transform(name, name + size, std::back_inserter(resolved),
                       letter == 'P' ? ToLowerAscii : ToUpperAscii);
        continue;
      }
    }
    resolved.append(*format, start, at + 1 - start);
  }
  *format = std::move(resolved);
  return Status::Ok();
}

template <bool kHasMore>
Result<Cell> FormatTime(Builtin::Values values) {
  std::string format = values.size() > 1 ? std::get<std::string>(values[1]) : "%FT%TZ";
  const size_t most_bytes =
      format.size() * (kHasMore ? kMaxMoreConvertedBytes : kMaxConvertedBytes) / 2 + 1;
  if (kHasMore) MemoryBudget::Require(most_bytes);
  const std::tm parts = DateOf(values);
  RETURN_IF_ERROR(kHasMore ? ResolveConversions(TimeOf(values), parts, &format)
                           : CheckConversions(format));
  MemoryBudget::Hold(most_bytes);
  std::string text(most_bytes, '\0');
  text.resize(std::strftime(text.data(), text.size(), format.c_str(), &parts));
  return Cell(std::move(text));
}

// The result is missing if the text does not have the format.
template <bool kHasMore>
Result<Cell> ParseTime(Builtin::Values values) {
  const auto &text = std::get<std::string>(values[0]), &format = std::get<std::string>(values[1]);
  if (int64_t seconds = 0; kHasMore && format == "%s") {
    return ParseInt64(text, &seconds) ? Cell(static_cast<double>(seconds)) : Cell();
  }
  RETURN_IF_ERROR(CheckConversions(format, kHasMore ? kMoreParsed : ""));
  std::tm parts = {};
  parts.tm_year = 70;
  parts.tm_mday = 1;
  if (!os::ParseTime(text, format, &parts)) return Cell();
  const auto date = chrono::year(parts.tm_year + 1900) / (parts.tm_mon + 1) / parts.tm_mday;
  if (!date.ok()) return Cell();
  return Cell(SecondsOf(chrono::sys_days(date) + chrono::hours(parts.tm_hour) +
                        chrono::minutes(parts.tm_min) +
                        chrono::seconds(parts.tm_sec - parts.tm_gmtoff)));
}

template <bool kHasMore>
constexpr Builtin kTimeBuiltins[] = {Fixed<StartOf<chrono::minutes>>("minute", "t"),
                                     Fixed<StartOf<chrono::hours>>("hour", "t"),
                                     Fixed<StartOf<chrono::days>>("day", "t"),
                                     Fixed<StartOfMonth>("month", "t"),
                                     Fixed<PartOf<&std::tm::tm_wday>>("dayofweek", "t"),
                                     Fixed<PartOf<&std::tm::tm_mday>>("dayofmonth", "t"),
                                     Fixed<PartOf<&std::tm::tm_yday>>("dayofyear", "t"),
                                     Fixed<PartOf<&std::tm::tm_mon>>("monthofyear", "t"),
                                     Fixed<PartOf<&std::tm::tm_year, 1900>>("year", "t"),
                                     {"timefmt", "ts", 1, 2, FormatTime<kHasMore>},
                                     {"parsetime", "ss", 2, 2, ParseTime<kHasMore>}};

}  // namespace

std::span<const Builtin> TimeBuiltins(bool is_like_redis) {
  return is_like_redis ? std::span<const Builtin>(kTimeBuiltins<true>) : kTimeBuiltins<false>;
}

}  // namespace metastore::search
