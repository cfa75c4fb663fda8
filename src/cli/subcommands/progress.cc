#include "cli/subcommands/progress.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "base/text/operator_text.h"

namespace metastore {
namespace {

constexpr char kEraseLine[] = "\r\033[K";
constexpr uint64_t kBarWidth = 24;

bool OnTerminal() {
  static const bool on_terminal = isatty(STDERR_FILENO) != 0;
  return on_terminal;
}

}  // namespace

Progress::Progress(std::string phase, uint64_t total, Unit unit)
    : phase_(std::move(phase)), total_(total), unit_(unit) {}

Progress::~Progress() {
  if (!OnTerminal()) return;
  const MutexLock lock(mutex_);
  Show();
  std::fputc('\n', stderr);
}

void Progress::Add(uint64_t amount) {
  const MutexLock lock(mutex_);
  done_ += amount;
  if (Time::now() - shown_ >= std::chrono::milliseconds(OnTerminal() ? 100 : 10'000)) Show();
}

void Progress::Show() {
  shown_ = Time::now();
  const double seconds = std::max(std::chrono::duration<double>(shown_ - start_).count(), 1e-3);
  const auto per_second = static_cast<uint64_t>(static_cast<double>(done_) / seconds);
  std::string line = fmt::format("{:<10}", phase_);
  if (total_ > 0) {
    const uint64_t percent = 100 * std::min(done_, total_) / total_;
    line += fmt::format("[{:<{}}] {:3}% ", std::string(percent * kBarWidth / 100, '#'), kBarWidth,
                        percent);
  }
  line += unit_ == Unit::kKeys ? fmt::format("{} keys, {}/s", done_, per_second)
                               : fmt::format("{}, {}/s", FormatSize(done_), FormatSize(per_second));
  if (done_ < total_ && per_second > 0) {
    line += fmt::format(", {} s left", (total_ - done_) / per_second + 1);
  }
  std::fputs((OnTerminal() ? kEraseLine + line : line + "\n").c_str(), stderr);
}

void PrintNotice(const std::string& line) {
  std::fprintf(stderr, "%s%s\n", OnTerminal() ? kEraseLine : "", line.c_str());
}

}  // namespace metastore
