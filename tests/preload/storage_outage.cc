// A library that a test puts in front of a node's (LD_PRELOAD), to make its storage fail with EIO.
// The outage lasts while the symbolic link that STORAGE_OUTAGE names exists. The link's text is
// "KIND PATTERN", and the outage affects the paths that match the extended shell pattern, and
// everything below them:
//
//   reads     Reads fail if they use O_DIRECT, or need a page that the page cache does not hold.
//   syncs     Those reads fail, and so does every sync.
//   sectors   Every read fails, also of a cached page.
//   tail      Every read fails that needs more than the first page of a file.
//   all       Every call fails, except close.
//
// The link that STORAGE_STEP names has the text "FAULT N PATTERN". The calls on matching paths are
// counted in the size of a file with the suffix ".count", and the Nth one meets the fault:
//
//   outage    An outage of the kind `all` begins on these paths.
//   kill      The process group is killed. Only calls that change a name or sync are counted.
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

// The definition of a function that this library hides.
#define NEXT(name)                                                                        \
  [] {                                                                                    \
    static const auto kNext = reinterpret_cast<decltype(&name)>(dlsym(RTLD_NEXT, #name)); \
    return kNext;                                                                         \
  }()

namespace {

enum class Outage { kNone, kReads, kSyncs, kSectors, kTail, kAll };

// Empty if there is no such link.
std::string LinkText(const char* link) {
  char text[PATH_MAX];
  const int saved_errno = errno;
  const ssize_t size = readlink(link, text, sizeof text);
  errno = saved_errno;
  return {text, static_cast<size_t>(std::max<ssize_t>(size, 0))};
}

// A relative `name` starts at the directory `fd`. An empty one stands for `fd` itself.
std::string AbsolutePath(int fd, const std::string& name) {
  if (name.starts_with('/')) return name;
  const std::string link =
      fd == AT_FDCWD ? "/proc/self/cwd" : "/proc/self/fd/" + std::to_string(fd);
  return LinkText(link.c_str()) + (name.empty() ? "" : "/" + name);
}

bool Matches(const char* pattern, int fd, const char* name) {
  constexpr int kFlags = FNM_EXTMATCH | FNM_PATHNAME | FNM_LEADING_DIR;
  return fnmatch(pattern, AbsolutePath(fd, name).c_str(), kFlags) == 0;
}

void CountStep(std::string_view fault, int fd, const char* name) {
  const char* const link = std::getenv("STORAGE_STEP");
  const char* const outage = std::getenv("STORAGE_OUTAGE");
  const std::string text = link == nullptr ? "" : LinkText(link);
  if (link == nullptr || outage == nullptr || !text.starts_with(fault)) return;
  char* rest = nullptr;
  const off_t wanted = std::strtol(&text[fault.size()], &rest, 10);
  if (!Matches(rest + 1, fd, name)) return;
  const int saved_errno = errno;
  const std::string counter = std::string(link) + ".count";
  const auto file = static_cast<int>(
      syscall(SYS_openat, AT_FDCWD, counter.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600));
  syscall(SYS_write, file, ".", 1);
  if (lseek(file, 0, SEEK_CUR) == wanted) {
    if (fault == "kill") kill(0, SIGKILL);
    if (symlink((std::string("all") + rest).c_str(), outage) != 0) std::abort();
  }
  close(file);
  errno = saved_errno;
}

Outage OutageOf(int fd, const char* name = "") {
  CountStep("outage", fd, name);
  const char* const link = std::getenv("STORAGE_OUTAGE");
  const std::string text = link == nullptr ? "" : LinkText(link);
  const size_t space = text.find(' ');
  if (space == std::string::npos) return Outage::kNone;
  if (!Matches(&text[space + 1], fd, name)) return Outage::kNone;
  const std::string_view kind(text.data(), space);
  if (kind == "reads") return Outage::kReads;
  if (kind == "syncs") return Outage::kSyncs;
  if (kind == "tail") return Outage::kTail;
  return kind == "sectors" ? Outage::kSectors : Outage::kAll;
}

bool IsGone(int fd, const char* name = "") { return OutageOf(fd, name) == Outage::kAll; }
bool IsGone(const char* path) { return IsGone(AT_FDCWD, path); }

bool ChangeFails(int fd, const char* name) {
  CountStep("kill", fd, name);
  return IsGone(fd, name);
}
bool ChangeFails(const char* path) { return ChangeFails(AT_FDCWD, path); }

bool SyncFails(int fd) {
  CountStep("kill", fd, "");
  const Outage outage = OutageOf(fd);
  return outage == Outage::kSyncs || outage == Outage::kAll;
}

bool IsCached(int fd, off_t from, off_t to) {
  const off_t page_bytes = getpagesize();
  from -= from % page_bytes;
  void* const mapped = mmap(nullptr, to - from, PROT_READ, MAP_SHARED, fd, from);
  if (mapped == MAP_FAILED) return false;
  std::vector<unsigned char> pages((to - from + page_bytes - 1) / page_bytes);
  mincore(mapped, to - from, pages.data());
  munmap(mapped, to - from);
  return std::ranges::all_of(pages, [](unsigned char page) { return (page & 1) != 0; });
}

constexpr off_t kAtFilePosition = -1;

bool ReadFails(int fd, size_t size, off_t from) {
  const Outage outage = OutageOf(fd);
  if (outage == Outage::kNone) return false;
  struct stat file = {};
  if (outage == Outage::kAll || fstat(fd, &file) != 0) return true;
  if (from == kAtFilePosition) from = lseek(fd, 0, SEEK_CUR);
  const off_t to = std::min(from + static_cast<off_t>(size), file.st_size);
  if (!S_ISREG(file.st_mode) || from >= to) return false;
  if (outage == Outage::kTail) return to > 4096;
  return outage == Outage::kSectors || (fcntl(fd, F_GETFL) & O_DIRECT) != 0 ||
         !IsCached(fd, from, to);
}

// Calls `function` unless the call `fails`, and then reports EIO in the manner of its result type.
template <class Function, class... Args>
auto Unless(bool fails, Function* function, Args... args) -> decltype(function(args...)) {
  if (!fails) return function(args...);
  errno = EIO;
  if constexpr (std::is_pointer_v<decltype(function(args...))>) {
    return nullptr;
  } else {
    return -1;
  }
}

bool HasMode(int flags) { return (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE; }

}  // namespace

extern "C" {

ssize_t read(int fd, void* bytes, size_t size) {
  return Unless(ReadFails(fd, size, kAtFilePosition), NEXT(read), fd, bytes, size);
}

ssize_t pread(int fd, void* bytes, size_t size, off_t from) {
  return Unless(ReadFails(fd, size, from), NEXT(pread), fd, bytes, size, from);
}

ssize_t pread64(int fd, void* bytes, size_t size, off_t from) {
  return pread(fd, bytes, size, from);
}

ssize_t preadv2(int fd, const iovec* parts, int count, off_t from, int flags) {
  size_t size = 0;
  for (int i = 0; i < count; ++i) size += parts[i].iov_len;
  if (!ReadFails(fd, size, from)) return NEXT(preadv2)(fd, parts, count, from, flags);
  errno = (flags & RWF_NOWAIT) != 0 ? EAGAIN : EIO;
  return -1;
}

// RocksDB reads its sequential files with it.
size_t fread_unlocked(void* bytes, size_t size, size_t count, FILE* file) {
  if (!ReadFails(fileno(file), size * count, ftell(file))) return fread(bytes, size, count, file);
  file->_flags = (file->_flags & ~_IO_EOF_SEEN) | _IO_ERR_SEEN;
  errno = EIO;
  return 0;
}

// Prefetching reports no errors, but it must not fill the page cache during an outage.
ssize_t readahead(int fd, off64_t from, size_t size) noexcept {
  return OutageOf(fd) == Outage::kNone ? NEXT(readahead)(fd, from, size) : 0;
}

int posix_fadvise(int fd, off_t from, off_t size, int advice) noexcept {
  if (advice == POSIX_FADV_WILLNEED && OutageOf(fd) != Outage::kNone) return 0;
  return NEXT(posix_fadvise)(fd, from, size, advice);
}

int fsync(int fd) { return Unless(SyncFails(fd), NEXT(fsync), fd); }
int fdatasync(int fd) { return Unless(SyncFails(fd), NEXT(fdatasync), fd); }

int sync_file_range(int fd, off64_t from, off64_t size, unsigned flags) {
  return Unless(SyncFails(fd), NEXT(sync_file_range), fd, from, size, flags);
}

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const mode_t mode = HasMode(flags) ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  return openat(AT_FDCWD, path, flags, mode);
}

int openat(int fd, const char* name, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const mode_t mode = HasMode(flags) ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  return Unless(IsGone(fd, name), NEXT(openat), fd, name, flags, mode);
}

int posix_fallocate(int fd, off_t from, off_t size) {
  return IsGone(fd) ? EIO : NEXT(posix_fallocate)(fd, from, size);
}

// Defines a function that fails only in an outage of the kind `all`.
#define FAILS_IF(is_gone, Result, name, parameters, ...) \
  Result name parameters { return Unless(is_gone, NEXT(name), __VA_ARGS__); }

// clang-format off
FAILS_IF(IsGone(fd), ssize_t, write, (int fd, const void* bytes, size_t size), fd, bytes, size)
FAILS_IF(IsGone(fd), ssize_t, writev, (int fd, const iovec* parts, int count), fd, parts, count)
FAILS_IF(IsGone(fd), ssize_t, pwrite, (int fd, const void* bytes, size_t size, off_t from),
         fd, bytes, size, from)
FAILS_IF(IsGone(fd), int, fallocate, (int fd, int mode, off_t from, off_t size),
         fd, mode, from, size)
FAILS_IF(IsGone(fd), int, ftruncate, (int fd, off_t size) noexcept, fd, size)
FAILS_IF(IsGone(fd), int, flock, (int fd, int operation) noexcept, fd, operation)
FAILS_IF(IsGone(fd), int, fchmod, (int fd, mode_t mode) noexcept, fd, mode)
FAILS_IF(IsGone(fd), int, fstat, (int fd, struct stat* out) noexcept, fd, out)
FAILS_IF(IsGone(fd), int, fstatfs, (int fd, struct statfs* out) noexcept, fd, out)
FAILS_IF(IsGone(fd), int, fstatvfs, (int fd, struct statvfs* out) noexcept, fd, out)
FAILS_IF(IsGone(dirfd(directory)), dirent*, readdir, (DIR* directory), directory)
FAILS_IF(IsGone(path), DIR*, opendir, (const char* path), path)
FAILS_IF(IsGone(path), FILE*, fopen, (const char* path, const char* mode), path, mode)
FAILS_IF(IsGone(path), FILE*, fopen64, (const char* path, const char* mode), path, mode)
FAILS_IF(IsGone(path), int, access, (const char* path, int mode) noexcept, path, mode)
FAILS_IF(IsGone(path), int, stat, (const char* path, struct stat* out) noexcept, path, out)
FAILS_IF(IsGone(path), int, lstat, (const char* path, struct stat* out) noexcept, path, out)
FAILS_IF(IsGone(path), int, statvfs, (const char* path, struct statvfs* out) noexcept, path, out)
FAILS_IF(IsGone(path), int, chmod, (const char* path, mode_t mode) noexcept, path, mode)
FAILS_IF(IsGone(path), int, truncate, (const char* path, off_t size) noexcept, path, size)
FAILS_IF(ChangeFails(path), int, mkdir, (const char* path, mode_t mode) noexcept, path, mode)
FAILS_IF(ChangeFails(path), char*, mkdtemp, (char* path) noexcept, path)
FAILS_IF(ChangeFails(path), int, mkostemp, (char* path, int flags), path, flags)
FAILS_IF(ChangeFails(path), int, mkostemps, (char* path, int suffix, int flags),
         path, suffix, flags)
FAILS_IF(ChangeFails(path), int, rmdir, (const char* path) noexcept, path)
FAILS_IF(ChangeFails(path), int, remove, (const char* path) noexcept, path)
FAILS_IF(ChangeFails(path), int, unlink, (const char* path) noexcept, path)
FAILS_IF(ChangeFails(to), int, link, (const char* from, const char* to) noexcept, from, to)
FAILS_IF(ChangeFails(to), int, rename, (const char* from, const char* to) noexcept, from, to)
FAILS_IF(ChangeFails(fd, name), int, unlinkat, (int fd, const char* name, int flags) noexcept,
         fd, name, flags)
FAILS_IF(IsGone(fd, name), int, fstatat,
         (int fd, const char* name, struct stat* out, int flags) noexcept, fd, name, out, flags)
FAILS_IF(ChangeFails(to_fd, to), int, renameat,
         (int from_fd, const char* from, int to_fd, const char* to) noexcept,
         from_fd, from, to_fd, to)
// clang-format on

}  // extern "C"
