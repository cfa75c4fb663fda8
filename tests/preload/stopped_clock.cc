// For LD_PRELOAD: while the symbolic link that STOPPED_CLOCK_LINK names exists, the server's two
// clocks show its target, which is the wall time and the time since boot in nanoseconds. Timed
// waits use another clock, so threads still wake up, but find that no time has passed.
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <ctime>

extern "C" int clock_gettime(clockid_t clock_id, timespec* tp) noexcept {
  constexpr int64_t kSecondNs = 1'000'000'000;
  static const char* const link = std::getenv("STOPPED_CLOCK_LINK");
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock_id, tp));
  std::array<char, 64> times{};
  if ((clock_id == CLOCK_REALTIME || clock_id == CLOCK_BOOTTIME) && link != nullptr &&
      readlink(link, times.data(), times.size() - 1) > 0) {
    char* second = nullptr;
    int64_t ns = std::strtoll(times.data(), &second, 10);
    if (clock_id == CLOCK_BOOTTIME) ns = std::strtoll(second, nullptr, 10);
    *tp = {.tv_sec = ns / kSecondNs, .tv_nsec = ns % kSecondNs};
  }
  return result;
}
