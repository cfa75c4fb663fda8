#include "base/log.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <limits.h>
#include <poll.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <memory>
#include <mutex>
#include <utility>

#include "base/os/file_modes.h"
#include "base/text/json.h"

namespace metastore::log {
namespace {

// A pipe that has room takes so much as a whole. Longer lines are cut.
constexpr size_t kMaxLineBytes = PIPE_BUF;
// The process ends behind a critical line: that one may wait for a slow reader.
constexpr int kLastWordsMs = 1000;

int OpenLog(const std::string& file) { return os::OpenForOthers(file, O_WRONLY | O_APPEND); }

// The message as the content of a JSON string. It is truncated here, so that the object stays
// whole.
class JsonMessage : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& message, const std::tm&,
              spdlog::memory_buf_t& line) override {
    constexpr size_t kReserveBytes = 16;  // for one escape and the end of the object
    std::string_view rest(message.payload.data(), message.payload.size());
    while (!rest.empty() && line.size() + kReserveBytes < kMaxLineBytes) {
      line.append(TakeJsonCharacter(&rest, JsonStyle::kLog));
    }
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<JsonMessage>();
  }
};

// The offset from UTC. spdlog's %z caches it, and is wrong just after daylight saving time changes.
class UtcOffset : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg&, const std::tm& time,
              spdlog::memory_buf_t& line) override {
    const auto minutes = std::abs(time.tm_gmtoff) / 60;
    line.append(
        fmt::format("{}{:02}:{:02}", time.tm_gmtoff < 0 ? '-' : '+', minutes / 60, minutes % 60));
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<UtcOffset>();
  }
};

std::unique_ptr<spdlog::formatter> MakeFormatter(Format format) {
  auto formatter = std::make_unique<spdlog::pattern_formatter>("%Y-%m-%dT%H:%M:%S.%e %L %v");
  if (format == Format::kJson) {
    formatter->add_flag<JsonMessage>('j').add_flag<UtcOffset>('k');
    formatter->set_pattern(
        R"({"time":"%Y-%m-%dT%H:%M:%S.%e%k","level":"%l","pid":%P,"message":"%j"})");
  }
  return formatter;
}

// Writes each line at once, or drops it where that would have to wait: a role that logs does not
// stand still because nobody reads the log. It asks poll() instead of setting O_NONBLOCK, which
// would hold for everybody else who has the same pipe or terminal.
class LineSink : public spdlog::sinks::base_sink<std::mutex> {
 public:
  // `file`: the path behind fd; empty for stdout.
  LineSink(int fd, std::string file) : fd_(fd), file_(std::move(file)) {}

 private:
  using Message = spdlog::details::log_msg;

  void sink_it_(const Message& message) override {
    if (!file_.empty()) FollowPath();
    if (lost_ > 0) {
      const std::string text =
          std::to_string(lost_) + " lines were dropped here: the log output was blocked";
      if (Write({message.logger_name, spdlog::level::warn, text})) lost_ = 0;
    }
    if (!Write(message)) ++lost_;
  }
  void flush_() override {}

  bool Write(const Message& message) {
    spdlog::memory_buf_t line;
    formatter_->format(message, line);
    if (line.size() > kMaxLineBytes) {
      line.resize(kMaxLineBytes);
      line[kMaxLineBytes - 1] = '\n';
    }
    pollfd room = {fd_, POLLOUT, 0};
    if (poll(&room, 1, message.level == spdlog::level::critical ? kLastWordsMs : 0) != 1) {
      return false;
    }
    return write(fd_, line.data(), line.size()) == static_cast<ssize_t>(line.size());
  }

  // Whoever rotates logs renames the file or removes it, and expects a new one in its place.
  void FollowPath() {
    struct stat open_file, named;
    if (fstat(fd_, &open_file) != 0) return;
    if (stat(file_.c_str(), &named) == 0 && named.st_ino == open_file.st_ino &&
        named.st_dev == open_file.st_dev) {
      return;
    }
    const int fd = OpenLog(file_);
    if (fd < 0) return;  // the old one goes on
    close(fd_);
    fd_ = fd;
  }

  int fd_;  // stays open as long as the process runs, but for files that were moved away
  const std::string file_;
  uint64_t lost_ = 0;  // lines since the last one that was written
};

// Messages quote scripts, clients and peers, which must not forge a line or control a terminal.
std::string EscapeControls(std::string_view text) {
  std::string escaped;
  for (const char c : text.substr(0, kMaxLineBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '\n' || c == '\r') {
      escaped += c == '\n' ? "\\n" : "\\r";
    } else if ((byte < ' ' && c != '\t') || byte == 0x7f) {
      escaped += fmt::format("\\x{:02x}", byte);
    } else {
      escaped += c;
    }
  }
  return escaped;
}

// In the order of Level.
constexpr spdlog::level::level_enum kLevels[] = {spdlog::level::debug, spdlog::level::info,
                                                 spdlog::level::warn, spdlog::level::err,
                                                 spdlog::level::critical};

}  // namespace

void Write(Level level, fmt::string_view format, fmt::format_args args) {
  spdlog::logger* logger = spdlog::default_logger_raw();
  const spdlog::level::level_enum at = kLevels[static_cast<size_t>(level)];
  if (!logger->should_log(at)) return;
  logger->log(at, spdlog::string_view_t(EscapeControls(fmt::vformat(format, args))));
}

Status SetLevel(const std::string& level) {
  spdlog::level::level_enum parsed = spdlog::level::from_str(level == "warn" ? "warning" : level);
  if (parsed == spdlog::level::off && level != "off") {
    return Status::InvalidArgument("log level '" + level +
                                   "' is not one of trace, debug, info, warning, error, off");
  }
  spdlog::set_level(parsed);
  return Status::Ok();
}

Status Init(const std::string& level, const std::string& file, Format format) {
  int fd = STDOUT_FILENO;
  if (!file.empty()) {
    // No other thread runs yet, so none creates a file under this umask.
    const mode_t mask = umask(os::UsersMask());
    std::error_code error;
    const std::filesystem::path directory = std::filesystem::path(file).parent_path();
    if (!directory.empty()) std::filesystem::create_directories(directory, error);
    umask(mask);
    fd = OpenLog(file);
    if (fd < 0) {
      const int cause = errno == ENOENT && error ? error.value() : errno;
      return {cause == ENOSPC || cause == EDQUOT ? Code::kNoSpace : Code::kIoError,
              "cannot open the log file " + file + ": " + std::strerror(cause)};
    }
  }
  // spdlog's own interface asks for shared ownership.
  auto logger = std::make_shared<spdlog::logger>("metaStore", std::make_shared<LineSink>(fd, file));
  logger->set_formatter(MakeFormatter(format));
  spdlog::set_default_logger(std::move(logger));
  SetCheckFailedSink([](const std::string& line) { critical("{}", line); });
  return SetLevel(level);
}

}  // namespace metastore::log
