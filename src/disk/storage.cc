#include "disk/storage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstring>

#include "base/last_words.h"
#include "base/log.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::engine::storage {
namespace {

constexpr useconds_t kProbeIntervalUs = 250'000;
constexpr size_t kProbeBytes = 4096;

// The path is never freed, because RocksDB's threads may use it until the process exits. The open
// descriptor keeps a new directory from getting the same inode number.
std::atomic<const std::string*> pinned_path = nullptr;
std::atomic<int> pinned_fd = -1;
std::atomic<int> waiting_threads = 0;
std::atomic<bool> is_stopping = false;

// Reads from the device where the file system allows it, and closes `fd`. Returns errno or 0.
int ReadAndClose(int fd) {
  alignas(kProbeBytes) char page[kProbeBytes];
  ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
  ::fcntl(fd, F_SETFL, O_DIRECT);
  const int error = ::pread(fd, page, sizeof page, 0) < 0 ? errno : 0;
  ::close(fd);
  return error;
}

int TryNewFile(const std::string& directory) {
  const int fd = OpenNameless(directory);
  if (fd < 0) return errno;
  if (WriteAt(fd, 0, std::string(kProbeBytes, 'p')) && ::fsync(fd) == 0) return ReadAndClose(fd);
  const int error = errno;
  ::close(fd);
  return error;
}

// During the start, no thread may be there to take the signal.
bool IsAskedToStop() {
  sigset_t pending;
  sigpending(&pending);
  return is_stopping || sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
}

}  // namespace

void Pin(const std::string& data_directory) {
  if (pinned_fd < 0) pinned_fd = ::open(data_directory.c_str(), O_PATH | O_CLOEXEC);
  if (pinned_path == nullptr) pinned_path = new std::string(data_directory);
}

void ExitIfMoved() {
  const std::string* const path = pinned_path;
  if (path == nullptr) return;
  // If an outage has prevented the pin, only a missing identity shows the change.
  const int fd = pinned_fd;
  struct stat named = {}, pinned = {};
  const bool has_moved =
      ::stat((fd >= 0 ? *path : PathOf(*path, Part::kIdentity)).c_str(), &named) != 0
          ? errno == ENOENT || errno == ENOTDIR
          : ::fstat(fd, &pinned) == 0 &&
                (named.st_dev != pinned.st_dev || named.st_ino != pinned.st_ino);
  if (!has_moved) return;
  EndProcess(kExitBadDisk, *path +
                               " is no longer the data directory that this node opened; mount its "
                               "volume or move it back, and start the node again");
}

bool IsUnavailable() {
  const std::string* const path = pinned_path;
  if (path == nullptr) return false;
  ExitIfMoved();
  int error = TryNewFile(*path);
  if (error != 0 && error != EIO) {
    // A full or read-only disk takes no new file, so an old one decides.
    const int fd = ::open(PathOf(*path, Part::kIdentity).c_str(), O_RDONLY | O_CLOEXEC);
    error = fd < 0 ? errno : ReadAndClose(fd);
  }
  return error == EIO;
}

bool AwaitIfUnavailable() {
  if (!IsUnavailable()) return false;
  if (waiting_threads++ == 0) {
    log::error("the storage is unavailable: no file in {} can be written and read; trying again",
               *pinned_path);
  }
  do {
    if (IsAskedToStop()) EndProcess(EXIT_SUCCESS, "stopped while the storage was unavailable");
    ::usleep(kProbeIntervalUs);
  } while (IsUnavailable());
  if (--waiting_threads == 0) log::warn("the storage is available again");
  return true;
}

bool IsAwaited() { return waiting_threads > 0; }

void StopWaiting() { is_stopping = true; }

bool MayPass(std::string_view failure) { return failure.find(std::strerror(EIO)) != failure.npos; }

}  // namespace metastore::engine::storage
