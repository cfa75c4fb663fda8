// For LD_PRELOAD: shifts the wall clock by as many seconds as the target of the symbolic link that
// CLOCK_SHIFT_LINK names.
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <ctime>

extern "C" int clock_gettime(clockid_t clock_id, timespec* tp) noexcept {
  static const char* const link = std::getenv("CLOCK_SHIFT_LINK");
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock_id, tp));
  std::array<char, 32> seconds{};
  if (clock_id == CLOCK_REALTIME && link != nullptr &&
      readlink(link, seconds.data(), seconds.size() - 1) > 0) {
    tp->tv_sec += std::strtoll(seconds.data(), nullptr, 10);
  }
  return result;
}
