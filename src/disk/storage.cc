#include "disk/storage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstring>

#include "base/last_words.h"
#include "base/log.h"
#include "base/os/files.h"
#include "disk/damage.h"
#include "disk/file.h"

namespace metastore::engine::storage {
namespace {

constexpr useconds_t kProbeIntervalUs = 250'000;
constexpr size_t kProbeBytes = 4096;

// The open descriptor keeps a new directory from getting the same inode number.
struct Place {
  const std::string path;
  const int fd;
  const Place* const next;
};

// Never freed, because RocksDB's threads may use them until the process exits.
std::atomic<const Place*> places = nullptr;
std::atomic<int> waiting_threads = 0;
std::atomic<bool> is_stopping = false;

// Reads from the device where the file system allows it, and closes `fd`. Returns errno or 0.
int ReadAndClose(int fd) {
  alignas(kProbeBytes) char page[kProbeBytes];
  os::Advise(fd, os::Advice::kDropCached);
  os::BypassCache(fd);
  const int error = ::pread(fd, page, sizeof page, 0) < 0 ? errno : 0;
  ::close(fd);
  return error;
}

int TryNewFile(const std::string& directory) {
  const int fd = os::OpenNameless(directory);
  if (fd < 0) return errno;
  if (WriteAt(fd, 0, std::string(kProbeBytes, 'p')) && os::Sync(fd)) return ReadAndClose(fd);
  const int error = errno;
  ::close(fd);
  return error;
}

bool FailsToRead(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  return (fd < 0 ? errno : ReadAndClose(fd)) == EIO;
}

// During the start, no thread may be there to take the signal.
bool IsAskedToStop() {
  sigset_t pending;
  sigpending(&pending);
  return is_stopping || sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
}

}  // namespace

void Pin(const std::string& directory) {
  if (const Place* last = places; last != nullptr && last->path == directory && last->fd >= 0)
    return;
  places = new Place{directory, os::OpenHandle(directory), places};
}

void PinIfElsewhere(const std::string& data_directory, Part part) {
  const std::string path = PathOf(data_directory, part);
  struct stat own = {}, parent = {};
  if (::lstat(path.c_str(), &own) != 0 || ::stat(data_directory.c_str(), &parent) != 0) return;
  if (S_ISLNK(own.st_mode) || own.st_dev != parent.st_dev) Pin(path);
}

void ExitIfMoved() {
  for (const Place* place = places; place != nullptr; place = place->next) {
    struct stat named = {}, pinned = {};
    if (::fstat(place->fd, &pinned) != 0) continue;
    const bool has_moved = ::stat(place->path.c_str(), &named) != 0
                               ? errno == ENOENT || errno == ENOTDIR
                               : named.st_dev != pinned.st_dev || named.st_ino != pinned.st_ino;
    if (!has_moved) continue;
    EndProcess(kExitBadDisk, place->path +
                                 " is no longer the data directory that this node opened; mount "
                                 "its volume or move it back, and start the node again");
  }
}

bool IsUnavailable() {
  ExitIfMoved();
  for (const Place* place = places; place != nullptr; place = place->next) {
    const int error = TryNewFile(place->path);
    // A full or read-only disk takes no new file, so two old ones decide.
    if (error == EIO || (error != 0 && FailsToRead(PathOf(place->path, Part::kIdentity)) &&
                         FailsToRead(PathOf(place->path, Part::kLogSize)))) {
      return true;
    }
  }
  return false;
}

bool SeemsUnavailable(const std::string& data_directory) {
  ExitIfMoved();
  return FailsToRead(PathOf(data_directory, Part::kIdentity)) && IsUnavailable();
}

bool AwaitIfUnavailable() {
  if (!IsUnavailable()) return false;
  if (waiting_threads++ == 0) {
    log::error("the storage is unavailable: no new file can be written and read; trying again");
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
