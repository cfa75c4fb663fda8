// With LD_PRELOAD: a disk on which every read of a table, blob or spill file is slow, and of which
// the kernel caches nothing. SLOW_READS names a file of 64-bit words, laid out as Control, through
// which tests/support/slow_reads.py steers the disk and reads its counters.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace {

constexpr off_t kPageBytes = 4096;

struct Control {
  std::atomic<int64_t> delay_us;   // 0: the disk behaves normally and counts nothing
  std::atomic<int64_t> hang_next;  // this many of the next reads hang
  std::atomic<int64_t> releases;   // they continue when this changes
  std::atomic<int64_t> hanging;
  std::atomic<int64_t> reads;
  std::atomic<int64_t> bytes;
  std::atomic<int64_t> io_reads;  // by threads named "io"
  std::atomic<int64_t> apply_reads;
  std::atomic<int64_t> in_flight;
  std::atomic<int64_t> max_in_flight;
  std::atomic<int64_t> syncs;  // not 0: syncs of option and user files are slow instead of reads
  std::atomic<int64_t> waits;  // the reads that began while no other was in flight
  std::atomic<int64_t> reads_ahead;  // not 0: the kernel reads ahead when told to, and has a cache
};

Control* MapControl() {
  const char* path = std::getenv("SLOW_READS");
  const int fd = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return nullptr;
  void* memory = mmap(nullptr, sizeof(Control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  return memory == MAP_FAILED ? nullptr : static_cast<Control*>(memory);
}

// Null if reads of this descriptor, or its syncs, are left alone.
Control* ControlOf(int fd, bool syncs = false) {
  static Control* const kControl = MapControl();
  if (kControl == nullptr || kControl->delay_us == 0 || syncs != (kControl->syncs != 0))
    return nullptr;
  std::array<char, 4096> buffer;
  const std::string link = "/proc/self/fd/" + std::to_string(fd);
  const ssize_t size = readlink(link.c_str(), buffer.data(), buffer.size());
  const std::string_view path(buffer.data(), size < 0 ? 0 : static_cast<size_t>(size));
  const std::string_view name = path.substr(path.rfind('/') + 1);
  const bool is_spill = name.starts_with('#') || name.starts_with("spill-");
  const bool is_option_file =
      name.find(".rewrite.") != name.npos || name.starts_with("DECLARED_USERS");
  const bool is_state = name.ends_with(".sst") || name.ends_with(".blob");
  return (syncs ? is_option_file : is_state || is_spill) ? kControl : nullptr;
}

// Counts the pages of the range that are not cached. With `adds`, they are from now on.
int64_t CountUncachedPages(int fd, off_t offset, size_t bytes, bool adds) {
  static std::mutex mutex;
  static auto* const kCached = new std::set<std::pair<ino_t, off_t>>();
  struct stat file {};
  fstat(fd, &file);
  const off_t end = std::min(offset + static_cast<off_t>(bytes), file.st_size);
  const std::lock_guard lock(mutex);
  int64_t pages = 0;
  for (off_t page = offset / kPageBytes; page * kPageBytes < end; ++page) {
    pages += kCached->contains({file.st_ino, page}) ? 0 : 1;
    if (adds) kCached->insert({file.st_ino, page});
  }
  return pages;
}

// Null if the read is left alone, or finds its data cached.
Control* ControlOfRead(int fd, off_t offset, size_t bytes, bool blocks) {
  Control* control = ControlOf(fd);
  if (control == nullptr || control->reads_ahead == 0) return control;
  return CountUncachedPages(fd, offset, bytes, /*adds=*/blocks) > 0 ? control : nullptr;
}

void ReadAhead(int fd, off_t offset, size_t bytes) {
  if (Control* control = ControlOf(fd); control != nullptr && control->reads_ahead != 0) {
    control->bytes += kPageBytes * CountUncachedPages(fd, offset, bytes, /*adds=*/true);
  }
}

void Wait(Control* control, size_t bytes) {
  std::array<char, 16> name{};
  prctl(PR_GET_NAME, name.data());
  const std::string_view thread(name.data());
  ++control->reads;
  control->bytes += static_cast<int64_t>(bytes);
  if (thread == "io") ++control->io_reads;
  if (thread == "apply") ++control->apply_reads;
  const int64_t in_flight = ++control->in_flight;
  if (in_flight == 1) ++control->waits;
  int64_t most = control->max_in_flight;
  while (most < in_flight && !control->max_in_flight.compare_exchange_weak(most, in_flight)) {
  }
  // Background work must not take a hang that is meant for a command.
  const bool in_background =
      thread.starts_with("rocksdb") || thread == "jobs" || thread == "worker" || thread == "search";
  int64_t hangs = in_background ? 0 : control->hang_next.load();
  if (hangs > 0 && control->hang_next.compare_exchange_strong(hangs, hangs - 1)) {
    const int64_t releases = control->releases;
    ++control->hanging;
    // Frequent wake-ups would use CPU time, which a read that hangs does not.
    while (control->releases == releases) usleep(50'000);
    --control->hanging;
  }
  usleep(static_cast<useconds_t>(control->delay_us));
  --control->in_flight;
}

}  // namespace

extern "C" ssize_t pread(int fd, void* buffer, size_t bytes, off_t offset) {
  static const auto kReal = reinterpret_cast<decltype(&pread)>(dlsym(RTLD_NEXT, "pread"));
  if (Control* control = ControlOfRead(fd, offset, bytes, /*blocks=*/true)) Wait(control, bytes);
  return kReal(fd, buffer, bytes, offset);
}

extern "C" ssize_t pread64(int fd, void* buffer, size_t bytes, off64_t offset) {
  return pread(fd, buffer, bytes, offset);
}

extern "C" ssize_t preadv2(int fd, const iovec* buffers, int count, off_t offset, int flags) {
  static const auto kReal = reinterpret_cast<decltype(&preadv2)>(dlsym(RTLD_NEXT, "preadv2"));
  const bool blocks = (flags & RWF_NOWAIT) == 0;
  if (Control* control = ControlOfRead(fd, offset, count > 0 ? buffers->iov_len : 0, blocks)) {
    if (!blocks) {
      errno = EAGAIN;
      return -1;
    }
    Wait(control, count > 0 ? buffers->iov_len : 0);
  }
  return kReal(fd, buffers, count, offset, flags);
}

extern "C" int posix_fadvise(int fd, off_t offset, off_t bytes, int advice) noexcept {
  static const auto kReal =
      reinterpret_cast<decltype(&posix_fadvise)>(dlsym(RTLD_NEXT, "posix_fadvise"));
  if (advice == POSIX_FADV_WILLNEED) ReadAhead(fd, offset, static_cast<size_t>(bytes));
  return kReal(fd, offset, bytes, advice);
}

extern "C" ssize_t readahead(int fd, off64_t offset, size_t bytes) noexcept {
  static const auto kReal = reinterpret_cast<decltype(&readahead)>(dlsym(RTLD_NEXT, "readahead"));
  ReadAhead(fd, offset, bytes);
  return kReal(fd, offset, bytes);
}

extern "C" int fsync(int fd) {
  static const auto kReal = reinterpret_cast<decltype(&fsync)>(dlsym(RTLD_NEXT, "fsync"));
  if (Control* control = ControlOf(fd, /*syncs=*/true)) Wait(control, 0);
  return kReal(fd);
}
