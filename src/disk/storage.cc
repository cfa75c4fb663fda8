#include "disk/storage.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstring>
#include <vector>

#include "base/last_words.h"
#include "base/log.h"
#include "base/os/files.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::engine::storage {
namespace {

constexpr useconds_t kProbeIntervalUs = 250'000;
constexpr size_t kProbeBytes = 4096;

// The open descriptor keeps a new directory from getting the same inode number.
struct Place {
  const std::string path;
  const int fd;
  const bool is_part;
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

// Tries up to `count` files, and is true if all of them fail.
bool FailsToReadOldFiles(const Place& place, size_t count) {
  Result<std::vector<std::string>> names =
      std::vector{std::string(NameOf(Part::kIdentity)), std::string(NameOf(Part::kLogSize))};
  if (place.is_part) {
    names = ListDirectory(place.path);
    if (!names.ok()) return MayPass(names.status().message());
    std::erase_if(*names,
                  [](const std::string& name) { return !MatchesName("CURRENT #.log", name); });
  }
  names->resize(std::min(names->size(), count));
  return !names->empty() && std::ranges::all_of(*names, [&place](const std::string& name) {
    return FailsToRead(place.path + "/" + name);
  });
}

void PinPath(const std::string& path, bool is_part, bool opens = true) {
  for (const Place* place = places; place != nullptr; place = place->next) {
    if (place->path == path && place->fd >= 0) return;
  }
  places = new Place{path, opens ? os::OpenHandle(path) : -1, is_part, places};
}

// During the start, no thread may be there to take the signal.
bool IsAskedToStop() {
  sigset_t pending;
  sigpending(&pending);
  return is_stopping || sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
}

}  // namespace

void Pin(const std::string& directory) {
  PinPath(directory, /*is_part=*/false);
  for (const Part part : {Part::kState, Part::kLog}) {
    const std::string path = PathOf(directory, part);
    // It may be a volume that is away. That is probed, but not tied to an inode.
    const bool is_unknown = ::access(path.c_str(), F_OK) != 0 && errno == EIO;
    if (is_unknown || IsElsewhere(path)) PinPath(path, /*is_part=*/true, /*opens=*/!is_unknown);
  }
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
    if (error == EIO || (error != 0 && FailsToReadOldFiles(*place, 2))) return true;
  }
  return false;
}

bool SeemsUnavailable() {
  ExitIfMoved();
  for (const Place* place = places; place != nullptr; place = place->next) {
    if (FailsToReadOldFiles(*place, 1)) return IsUnavailable();
  }
  return false;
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

bool MayPass(std::string_view failure) {
  constexpr int kErrors[] = {EIO,        ESTALE,      ETIMEDOUT, ENOTCONN,  ECONNABORTED,
                             ECONNRESET, ESHUTDOWN,   ENOLINK,   EHOSTDOWN, EHOSTUNREACH,
                             ENETDOWN,   ENETUNREACH, ENOMEM,    ENFILE};
  return std::ranges::any_of(
      kErrors, [failure](int error) { return failure.find(std::strerror(error)) != failure.npos; });
}

}  // namespace metastore::engine::storage
