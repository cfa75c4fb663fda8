// A library that a test puts in front of a node's (LD_PRELOAD), to make one place of one file bad.
// BAD_SECTOR names a symbolic link, whose text is "INODE OFFSET ERROR ONCE":
//
// - With an ERROR number, reads of the page at that offset fail. With ONCE 1, only the first does.
// - With ERROR 0, a bit is flipped in the page cache. Reads with O_DIRECT do not see it, and it
// ends
//   when the node drops the file from the cache.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <optional>

namespace {

constexpr off_t kPageBytes = 4096;

struct Fault {
  off_t offset;
  long error;
  long is_once;
};

const char* Knob() {
  static const char* const kKnob = std::getenv("BAD_SECTOR");
  return kKnob == nullptr ? "" : kKnob;
}

std::optional<Fault> FaultOf(int fd) {
  char text[128] = {};
  char* rest = text;
  struct stat file = {};
  const int saved_errno = errno;
  const bool is_set =
      fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && readlink(Knob(), text, sizeof text - 1) > 0;
  errno = saved_errno;
  if (!is_set || std::strtoul(rest, &rest, 10) != file.st_ino) return std::nullopt;
  const auto number = [&rest] { return std::strtol(rest, &rest, 10); };
  return Fault{number(), number(), number()};
}

// Applies the fault to a read that has delivered `size` bytes from the offset `from`.
ssize_t Spoil(int fd, void* bytes, ssize_t size, off_t from) {
  const std::optional<Fault> fault = size > 0 ? FaultOf(fd) : std::nullopt;
  if (!fault) return size;
  if (fault->error == 0) {
    const off_t at = fault->offset - from;
    const bool is_cached = (fcntl(fd, F_GETFL) & O_DIRECT) == 0;
    if (is_cached && at >= 0 && at < size) static_cast<char*>(bytes)[at] ^= 16;
    return size;
  }
  const off_t page = fault->offset / kPageBytes * kPageBytes;
  if (from >= page + kPageBytes || from + size <= page) return size;
  if (fault->is_once != 0) unlink(Knob());
  errno = static_cast<int>(fault->error);
  return -1;
}

template <class Function>
Function* Next(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

}  // namespace

extern "C" ssize_t pread(int fd, void* bytes, size_t size, off_t from) {
  static const auto kNext = Next<ssize_t(int, void*, size_t, off_t)>("pread");
  return Spoil(fd, bytes, kNext(fd, bytes, size, from), from);
}

extern "C" ssize_t pread64(int fd, void* bytes, size_t size, off_t from) {
  return pread(fd, bytes, size, from);
}

// The node uses it only for reads that must not wait, and a bad sector is in no cache.
extern "C" ssize_t preadv2(int fd, const iovec* parts, int count, off_t from, int flags) {
  static const auto kNext = Next<ssize_t(int, const iovec*, int, off_t, int)>("preadv2");
  if (!FaultOf(fd)) return kNext(fd, parts, count, from, flags);
  errno = EAGAIN;
  return -1;
}

extern "C" ssize_t read(int fd, void* bytes, size_t size) {
  static const auto kNext = Next<ssize_t(int, void*, size_t)>("read");
  const ssize_t got = kNext(fd, bytes, size);
  return got > 0 && FaultOf(fd) ? Spoil(fd, bytes, got, lseek(fd, 0, SEEK_CUR) - got) : got;
}

// RocksDB reads its sequential files with it, one byte per element.
extern "C" size_t fread_unlocked(void* bytes, size_t size, size_t count, FILE* file) {
  const off_t from = ftell(file);
  const size_t got = fread(bytes, size, count, file);
  if (Spoil(fileno(file), bytes, static_cast<ssize_t>(got * size), from) >= 0) return got;
  file->_flags = (file->_flags & ~_IO_EOF_SEEN) | _IO_ERR_SEEN;
  return 0;
}

extern "C" int posix_fadvise(int fd, off_t from, off_t size, int advice) noexcept {
  static const auto kNext = Next<int(int, off_t, off_t, int)>("posix_fadvise");
  const std::optional<Fault> fault = FaultOf(fd);
  if (fault && fault->error == 0 && advice == POSIX_FADV_DONTNEED && size == 0) unlink(Knob());
  return kNext(fd, from, size, advice);
}
