#include "disk/file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <utility>

#include "disk/storage.h"

namespace metastore::engine {
namespace {

std::string Parent(const std::string& path) {
  std::string parent = std::filesystem::path(path).parent_path().string();
  return parent.empty() ? "." : parent;
}

Status SyncPath(const std::string& path, int flags) {
  int fd = ::open(path.c_str(), flags | O_CLOEXEC);
  if (fd < 0) return ErrnoStatus("open", path, errno);
  int error = os::Sync(fd) ? 0 : errno;
  ::close(fd);
  return error == 0 ? Status::Ok() : ErrnoStatus("sync", path, error);
}

bool IsDamage(int error) { return std::ranges::count(kDamageErrors, error) > 0; }

Result<std::string> ReadUpTo(const std::string& path, size_t max_bytes, bool must_fit) {
  uint64_t file_bytes = 0;
  const int fd = OpenToRead(path, &file_bytes);
  if (fd < 0) {
    if (errno == ENOENT) return Status::NotFound();
    return IsDamage(errno) ? ReadFailure(path, errno) : ErrnoStatus("open", path, errno);
  }
  if (must_fit && file_bytes > max_bytes) {
    ::close(fd);
    return Status::Corruption(path + " is longer than expected");
  }
  std::string bytes(std::min<uint64_t>(file_bytes, max_bytes), '\0');
  const int64_t size = ReadAt(fd, 0, bytes.data(), bytes.size());
  const int error = errno;
  ::close(fd);
  if (size < 0) return ReadFailure(path, error);
  bytes.resize(static_cast<size_t>(size));
  return bytes;
}

}  // namespace

Status ReadFailure(const std::string& path, int error) {
  return {IsDamage(error) ? Code::kCorruption : Code::kIoError,
          ErrnoStatus("read", path, error).message()};
}

Status ErrnoStatus(std::string_view what, const std::string& path, int error) {
  if (error == ENOENT) storage::ExitIfMoved();
  Code code = error == ENOSPC || error == EDQUOT ? Code::kNoSpace : Code::kIoError;
  return {code, "cannot " + std::string(what) + " " + path + ": " + std::strerror(error)};
}

Status CreateDirectories(const std::string& path) {
  storage::ExitIfMoved();
  std::error_code error;
  std::vector<std::string> parents;  // those that get a new entry
  for (std::filesystem::path at = std::filesystem::absolute(path, error);
       at.has_relative_path() && !std::filesystem::exists(at, error); at = at.parent_path()) {
    parents.push_back(at.parent_path());
  }
  std::filesystem::create_directories(path, error);
  if (error) return ErrnoStatus("create directory", path, error.value());
  if (!std::filesystem::is_directory(path, error)) {
    return Status::IoError(path + " is not a directory");
  }
  for (const std::string& parent : parents) RETURN_IF_ERROR(SyncDirectory(parent));
  return Status::Ok();
}

Result<std::vector<std::string>> ListDirectory(const std::string& path) {
  std::error_code error;
  std::filesystem::directory_iterator it(path, error);
  if (error == std::errc::no_such_file_or_directory) return Status::NotFound();
  std::vector<std::string> names;
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    names.push_back(it->path().filename().string());
  }
  if (error) return ErrnoStatus("read directory", path, error.value());
  std::sort(names.begin(), names.end());
  return names;
}

Status RemoveTree(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  return error ? ErrnoStatus("remove", path, error.value()) : Status::Ok();
}

Status Rename(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) {
    return ErrnoStatus("move to " + to + " the file", from, errno);
  }
  return Status::Ok();
}

Status SyncFile(const std::string& path) { return SyncPath(path, O_RDONLY); }
Status SyncDirectory(const std::string& path) { return SyncPath(path, O_RDONLY | O_DIRECTORY); }

int OpenToRead(const std::string& path, uint64_t* size) {
  int fd = -1, error = 0;
  struct stat about = {};
  storage::RetryAfterOutage([&] {
    fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    error = fd >= 0 && ::fstat(fd, &about) == 0 ? 0 : errno;
    if (error != 0 && fd >= 0) ::close(std::exchange(fd, -1));
    return error == EIO;
  });
  *size = static_cast<uint64_t>(about.st_size);
  errno = error;
  return fd;
}

bool WriteAt(int fd, uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return false;
    offset += static_cast<uint64_t>(n);
    bytes.remove_prefix(static_cast<size_t>(n));
  }
  return true;
}

int64_t ReadAt(int fd, uint64_t offset, char* out, size_t size) {
  constexpr int kMaxRetries = 2;
  constexpr useconds_t kRetryDelayUs = 10'000;
  size_t done = 0;
  for (int retries = 0; done < size;) {
    const ssize_t n = ::pread(fd, out + done, size - done, static_cast<off_t>(offset + done));
    if (n == 0) break;
    if (n > 0) done += static_cast<size_t>(n);
    if (n > 0 || errno == EINTR) continue;
    if (!IsDamage(errno) || ++retries > kMaxRetries) return -1;
    ::usleep(kRetryDelayUs);
    if (storage::AwaitIfUnavailable()) retries = 0;
  }
  return static_cast<int64_t>(done);
}

Result<std::string> ReadSmallFile(const std::string& path, size_t max_bytes) {
  return ReadUpTo(path, max_bytes, /*must_fit=*/true);
}

Result<std::string> ReadFileHead(const std::string& path, size_t max_bytes) {
  return ReadUpTo(path, max_bytes, /*must_fit=*/false);
}

Status WriteFileAtomically(const std::string& path, std::string_view bytes) {
  storage::ExitIfMoved();
  std::string temporary = path;
  int fd = -1;
  do {  // A file that is already there may be somebody else's.
    temporary += ".tmp";
    fd = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
  } while (fd < 0 && errno == EEXIST);
  if (fd < 0) return ErrnoStatus("create", temporary, errno);
  const int error = WriteAt(fd, 0, bytes) && os::Sync(fd) ? 0 : errno;
  ::close(fd);
  const Status moved =
      error == 0 ? Rename(temporary, path) : ErrnoStatus("write", temporary, error);
  if (!moved.ok()) ::unlink(temporary.c_str());
  RETURN_IF_ERROR(moved);
  // Nobody can say now which of the two a crash would leave.
  CHECK_OK(SyncDirectory(Parent(path)));
  return Status::Ok();
}

}  // namespace metastore::engine
