// A library that the benchmarks put in front of servers (LD_PRELOAD): a sync writes nothing and
// takes OWN_DISK_US microseconds, asleep, as if each server had a disk of its own. With
// OWN_DISK_BYTES_PER_S, a sync also waits until that disk has taken all that the process has
// written.
#include <sys/prctl.h>

#include <cstdlib>
#include <ctime>
#include <fstream>
#include <mutex>
#include <string>

namespace {

void AwaitWrittenBytes(double bytes_per_s) {
  static std::mutex disk;
  static long taken_bytes = 0;
  const std::lock_guard<std::mutex> lock(disk);
  std::ifstream counters("/proc/self/io");
  long bytes = 0;
  for (std::string name; counters >> name >> bytes && name != "write_bytes:";) {
  }
  const auto ns = static_cast<long>(1e9 * static_cast<double>(bytes - taken_bytes) / bytes_per_s);
  taken_bytes = bytes;
  const timespec time{ns / 1'000'000'000, ns % 1'000'000'000};
  nanosleep(&time, nullptr);
}

int Sync() {
  static const char* const bandwidth = std::getenv("OWN_DISK_BYTES_PER_S");
  if (bandwidth != nullptr) AwaitWrittenBytes(std::atof(bandwidth));
  static const long us = std::atol(std::getenv("OWN_DISK_US"));
  prctl(PR_SET_TIMERSLACK, 1);  // else the kernel may add 50 us
  const timespec time{0, us * 1000};
  nanosleep(&time, nullptr);
  return 0;
}

}  // namespace

extern "C" int fsync(int) { return Sync(); }
extern "C" int fdatasync(int) { return Sync(); }
