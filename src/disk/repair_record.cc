#include "disk/repair_record.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxBytes = 64 << 10;
constexpr int64_t kDaySeconds = 86'400;

// A time can lie ahead after the clock was set back.
bool IsWithinADay(int64_t time_s, int64_t now_s) {
  return time_s > now_s - kDaySeconds && time_s < now_s + kDaySeconds;
}

}  // namespace

RepairRecord::RepairRecord(std::string data_directory) : directory_(std::move(data_directory)) {
  const Result<std::string> text = ReadSmallFile(PathOf(directory_, Part::kRepairs), kMaxBytes);
  std::istringstream in(text.ok() ? *text : "");
  for (int64_t time_s = 0; in >> time_s;) times_s_.push_back(time_s);
}

int64_t RepairRecord::CountLastDay(int64_t now_s) const {
  return std::ranges::count_if(times_s_, [now_s](int64_t at) { return IsWithinADay(at, now_s); });
}

Status RepairRecord::Add(int64_t now_s) {
  std::erase_if(times_s_, [now_s](int64_t at) { return !IsWithinADay(at, now_s); });
  times_s_.push_back(now_s);
  std::string text;
  for (const int64_t time_s : times_s_) text += std::to_string(time_s) + "\n";
  return WriteOwn(directory_, Part::kRepairs, text);
}

}  // namespace metastore::engine
