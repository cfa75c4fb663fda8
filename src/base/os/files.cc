#include "base/os/files.h"

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <tuple>

#if METASTORE_LINUX
#include <sys/sysmacros.h>
#endif

namespace metastore::os {
namespace {

int64_t NsOf(const timespec& time) { return time.tv_sec * int64_t{1'000'000'000} + time.tv_nsec; }

int OpenAndUnlink(const std::string& directory) {
  std::string path = directory + "/spill-XXXXXX";
  const int fd = ::mkostemp(path.data(), O_CLOEXEC);
  if (fd >= 0) ::unlink(path.c_str());
  return fd;
}

}  // namespace

#ifdef __APPLE__
// fsync leaves the data in the drive's cache there, so it is no fallback.
bool Sync(int fd) { return ::fcntl(fd, F_FULLFSYNC) != -1; }
int64_t ModifiedNs(const struct stat& file) { return NsOf(file.st_mtimespec); }
int64_t ChangedNs(const struct stat& file) { return NsOf(file.st_ctimespec); }
bool BypassCache(int fd, bool bypasses) { return ::fcntl(fd, F_NOCACHE, int{bypasses}) != -1; }

void PunchHole(int fd, uint64_t offset, uint64_t bytes) {
  fpunchhole_t hole = {0, 0, static_cast<off_t>(offset), static_cast<off_t>(bytes)};
  ::fcntl(fd, F_PUNCHHOLE, &hole);
}
#else
bool Sync(int fd) { return ::fsync(fd) == 0; }
int64_t ModifiedNs(const struct stat& file) { return NsOf(file.st_mtim); }
int64_t ChangedNs(const struct stat& file) { return NsOf(file.st_ctim); }
#endif

#if METASTORE_LINUX

bool SyncData(int fd) { return ::fdatasync(fd) == 0; }

ssize_t ReadCached(int fd, void* into, size_t bytes, uint64_t offset) {
  const iovec buffer{into, bytes};
  return ::preadv2(fd, &buffer, 1, static_cast<off_t>(offset), RWF_NOWAIT);
}

bool BypassCache(int fd, bool bypasses) {
  return ::fcntl(fd, F_SETFL, bypasses ? O_DIRECT : 0) == 0;
}

void Advise(int fd, Advice advice, uint64_t offset, uint64_t bytes) {
  constexpr int kCodes[] = {POSIX_FADV_NORMAL, POSIX_FADV_RANDOM, POSIX_FADV_SEQUENTIAL,
                            POSIX_FADV_WILLNEED, POSIX_FADV_DONTNEED};
  ::posix_fadvise(fd, static_cast<off_t>(offset), static_cast<off_t>(bytes),
                  kCodes[static_cast<int>(advice)]);
}

void ReadAhead(int fd, uint64_t offset, uint64_t bytes) {
  ::readahead(fd, static_cast<off_t>(offset), bytes);
}

void StartWriteBack(int fd, uint64_t offset, uint64_t bytes) {
  ::sync_file_range(fd, static_cast<off_t>(offset), static_cast<off_t>(bytes),
                    SYNC_FILE_RANGE_WRITE);
}

void PunchHole(int fd, uint64_t offset, uint64_t bytes) {
  std::ignore = ::fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                            static_cast<off_t>(offset), static_cast<off_t>(bytes));
}

int OpenNameless(const std::string& directory) {
  const int fd = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, S_IRUSR | S_IWUSR);
  return fd >= 0 ? fd : OpenAndUnlink(directory);  // not every file system has O_TMPFILE
}

int OpenHandle(const std::string& path) { return ::open(path.c_str(), O_PATH | O_CLOEXEC); }

bool IsMountPoint(const std::string& path) {
  struct statx about = {};
  return ::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, 0, &about) == 0 &&
         (about.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

bool HasLargeSectors(const std::string& path) {
  struct stat about = {};
  if (::stat(path.c_str(), &about) != 0) return false;
  const std::string device = "/sys/dev/block/" + std::to_string(major(about.st_dev)) + ":" +
                             std::to_string(minor(about.st_dev));
  // A partition's parent has the queue.
  for (const char* queue : {"/queue", "/../queue"}) {
    uint64_t bytes = 0;
    if (std::ifstream(device + queue + "/physical_block_size") >> bytes) return bytes >= 4096;
  }
  return false;
}

#else

bool SyncData(int fd) { return Sync(fd); }

ssize_t ReadCached(int /*fd*/, void* /*into*/, size_t /*bytes*/, uint64_t /*offset*/) {
  errno = EAGAIN;
  return -1;
}

#ifndef __APPLE__
bool BypassCache(int /*fd*/, bool /*bypasses*/) { return false; }
void PunchHole(int /*fd*/, uint64_t /*offset*/, uint64_t /*bytes*/) {}
#endif
void Advise(int /*fd*/, Advice /*advice*/, uint64_t /*offset*/, uint64_t /*bytes*/) {}
void ReadAhead(int /*fd*/, uint64_t /*offset*/, uint64_t /*bytes*/) {}
void StartWriteBack(int /*fd*/, uint64_t /*offset*/, uint64_t /*bytes*/) {}
int OpenNameless(const std::string& directory) { return OpenAndUnlink(directory); }
int OpenHandle(const std::string& path) { return ::open(path.c_str(), O_RDONLY | O_CLOEXEC); }
bool IsMountPoint(const std::string& /*path*/) { return false; }
bool HasLargeSectors(const std::string& /*path*/) { return false; }

#endif

}  // namespace metastore::os
