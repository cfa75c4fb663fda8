// For LD_PRELOAD under callgrind: makes a server execute the same instructions in every run (see
// bench/instructions/). The clocks move only on request and no timed wait expires, so a command
// that needs a timer hangs. Random seeds and the number of cores are fixed too.
#include <pthread.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <unistd.h>

#include <atomic>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <random>

namespace {

// Both are far ahead of the kernel's clocks, so that it never reaches a deadline derived from them.
constexpr time_t kWallS = 4'000'000'000;
constexpr time_t kUptimeS = 400'000'000;

std::atomic<time_t> elapsed_s{0};

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock_id, timespec* tp) noexcept {
  const bool is_wall = clock_id == CLOCK_REALTIME || clock_id == CLOCK_REALTIME_COARSE;
  *tp = {.tv_sec = (is_wall ? kWallS : kUptimeS) + elapsed_s, .tv_nsec = 0};
  return 0;
}

int gettimeofday(timeval* tv, void*) noexcept {
  *tv = {.tv_sec = kWallS + elapsed_s, .tv_usec = 0};
  return 0;
}

time_t time(time_t* timer) noexcept {
  const time_t now = kWallS + elapsed_s;
  if (timer != nullptr) *timer = now;
  return now;
}

// A function of its own, so that the call graph tells a wait from a poll.
__attribute__((noinline)) int AwaitEvents(int epfd, epoll_event* events, int maxevents) {
  return epoll_pwait(epfd, events, maxevents, -1, nullptr);
}

// This timeout is relative, so the kernel would let it expire.
int epoll_wait(int epfd, epoll_event* events, int maxevents, int timeout) {
  if (timeout != 0) return AwaitEvents(epfd, events, maxevents);
  return epoll_pwait(epfd, events, maxevents, 0, nullptr);
}

// RocksDB keeps some of its data per core.
int get_nprocs() noexcept { return 2; }
int sched_getcpu() noexcept { return 0; }

// The source of a disk's incarnation. Its length as a varint changes the allocations of an entry.
ssize_t getrandom(void* buffer, size_t length, unsigned int) {
  static std::atomic<unsigned char> calls{0};
  std::memset(buffer, 0x80 | ++calls, length);
  return static_cast<ssize_t>(length);
}

// Callgrind is told to write and reset its counters on entry to this function.
__attribute__((noinline)) void DumpCounters() { asm volatile(""); }

}  // extern "C"

// The source of the seeds of hash tables.
std::random_device::result_type std::random_device::_M_getval() {
  static std::atomic<result_type> calls{0};
  return ++calls * 2'654'435'761U;
}

namespace {

// Serves requests of one byte on the socket FIXED_CLOCK_FD, and sends each back when it is done:
// 't' advances the clocks by a second, and 'd' dumps the counters. Unlike callgrind_control, this
// needs no ptrace, which many containers forbid.
void* Serve(void* fd_text) {
  const int fd = std::atoi(static_cast<const char*>(fd_text));
  for (char request = 0; read(fd, &request, 1) == 1;) {
    if (request == 't') ++elapsed_s;
    if (request == 'd') DumpCounters();
    if (write(fd, &request, 1) != 1) break;
  }
  // The counting process is gone, and nothing else would stop the server.
  _exit(1);
}

__attribute__((constructor)) void StartServing() {
  pthread_t thread;
  if (char* fd_text = std::getenv("FIXED_CLOCK_FD"))
    pthread_create(&thread, nullptr, Serve, fd_text);
}

}  // namespace
