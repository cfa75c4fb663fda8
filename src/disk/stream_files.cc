#include "disk/stream_files.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <memory>

#include "base/log.h"
#include "base/os/files.h"
#include "disk/file.h"

namespace metastore {
namespace {

using engine::ErrnoStatus;

// A large burst of dirty pages would delay the Raft log's syncs on the same device.
constexpr uint64_t kWriteBackBytes = 256 << 10;

std::atomic<bool> interrupted{false};

class InputFile {
 public:
  InputFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  ~InputFile() { ::close(fd_); }

  Result<std::string_view> Read() {
    while (!interrupted) {
      const ssize_t size = ::read(fd_, buffer_.get(), kChunkBytes);
      if (size >= 0) return std::string_view(buffer_.get(), static_cast<size_t>(size));
      if (errno != EINTR) return ErrnoStatus("read", path_, errno);
    }
    return Status(Code::kUnavailable, "interrupted");
  }

 private:
  const int fd_;
  const std::string path_;
  const std::unique_ptr<char[]> buffer_{new char[kChunkBytes]};
};

std::string FollowLinks(const std::string& path) {
  char resolved[PATH_MAX];
  return ::realpath(path.c_str(), resolved) != nullptr ? std::string(resolved) : path;
}

}  // namespace

Result<ByteSource> OpenInput(const std::string& path) {
  const int fd = path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return ErrnoStatus("open", path, errno);
  // Shared because std::function must be copyable.
  return ByteSource([file = std::make_shared<InputFile>(fd, path)] { return file->Read(); });
}

Status Copy(const ByteSource& source, const ByteSink& sink) {
  for (;;) {
    const Result<std::string_view> bytes = source();
    if (!bytes.ok() || bytes->empty()) return bytes.status();
    RETURN_IF_ERROR(sink(*bytes));
  }
}

void FailReadsOnInterrupt() {
  struct sigaction action = {};
  action.sa_handler = [](int) { interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (const int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
}

bool WasInterrupted() { return interrupted; }

void SetInterrupted() { interrupted = true; }

OutputFile::~OutputFile() {
  if (fd_ >= 0) ::close(fd_);
  if (!temporary_.empty()) ::unlink(temporary_.c_str());
}

Status OutputFile::Open(const std::string& path) {
  CHECK_LT(fd_, 0);
  struct stat about = {};
  path_ = path;
  if (path == "-") {
    path_ = "standard output";
    fd_ = ::dup(STDOUT_FILENO);
  } else if (::stat(path.c_str(), &about) == 0 && !S_ISREG(about.st_mode)) {
    fd_ = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  } else {
    path_ = FollowLinks(path);
    std::string name = path_ + ".XXXXXX" + std::string(kTemporarySuffix);
    fd_ = ::mkostemps(name.data(), static_cast<int>(kTemporarySuffix.size()), O_CLOEXEC);
    if (fd_ >= 0) temporary_ = std::move(name);
  }
  if (fd_ < 0 || ::fstat(fd_, &about) != 0) return ErrnoStatus("create", path_, errno);
  is_regular_ = S_ISREG(about.st_mode);
  return Status::Ok();
}

Status OutputFile::Write(std::string_view bytes) {
  while (!bytes.empty()) {
    if (interrupted) return {Code::kUnavailable, "interrupted"};
    const ssize_t size = ::write(fd_, bytes.data(), bytes.size());
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return ErrnoStatus("write", path_, errno);
    size_ += static_cast<uint64_t>(size);
    bytes.remove_prefix(static_cast<size_t>(size));
  }
  if (is_regular_ && size_ - written_back_bytes_ >= kWriteBackBytes) {
    // Only a hint. It does not wait, so any write error is left for fsync to report.
    const uint64_t end = size_ - size_ % kWriteBackBytes;
    os::StartWriteBack(fd_, written_back_bytes_, end - written_back_bytes_);
    written_back_bytes_ = end;
  }
  return Status::Ok();
}

Status OutputFile::CommitAs(const std::string& path) {
  if (is_regular_ && !os::Sync(fd_)) return ErrnoStatus("sync", path_, errno);
  if (::close(std::exchange(fd_, -1)) != 0) return ErrnoStatus("write", path_, errno);
  if (temporary_.empty()) return Status::Ok();
  RETURN_IF_ERROR(engine::Rename(temporary_, path));
  temporary_.clear();
  return engine::SyncDirectory(ParentOf(path));
}

Result<TemporaryDirectory> TemporaryDirectory::Create(const std::string& parent) {
  const char* variable = std::getenv("TMPDIR");
  const std::string fallback = variable != nullptr && *variable != '\0' ? variable : "/tmp";
  const std::string& in = parent.empty() ? fallback : parent;
  std::string path = in + "/" + kTemporaryPrefix + "XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) return ErrnoStatus("create a directory in", in, errno);
  return TemporaryDirectory(std::move(path));
}

TemporaryDirectory::~TemporaryDirectory() {
  if (path_.empty()) return;
  if (const Status removed = engine::RemoveTree(path_); !removed.ok()) {
    log::warn("{}", removed.message());
  }
}

bool Exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

bool IsDirectory(const std::string& path) {
  struct stat about = {};
  return ::stat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode);
}

std::string ParentOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, slash == 0 ? 1 : slash);
}

}  // namespace metastore
