// A library that the benchmarks put in front of servers (LD_PRELOAD): a sync writes nothing and
// takes OWN_DISK_US microseconds, asleep, as if each server had a disk of its own.
#include <sys/prctl.h>

#include <cstdlib>
#include <ctime>

namespace {

int Sync() {
  static const long us = std::atol(std::getenv("OWN_DISK_US"));
  prctl(PR_SET_TIMERSLACK, 1);  // else the kernel may add 50 us
  const timespec time{0, us * 1000};
  nanosleep(&time, nullptr);
  return 0;
}

}  // namespace

extern "C" int fsync(int) { return Sync(); }
extern "C" int fdatasync(int) { return Sync(); }
