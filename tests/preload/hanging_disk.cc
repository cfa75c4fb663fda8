// A library that a test puts in front of a node's (LD_PRELOAD): while there is a file whose name
// stands in DISK_HANGS_WHILE, no sync returns. With SYNC_TAKES_US, each sync takes that much
// longer.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

int Sync(long call, int fd) {
  static const char* const file = std::getenv("DISK_HANGS_WHILE");
  while (file != nullptr && access(file, F_OK) == 0) usleep(10'000);
  static const char* const delay_us = std::getenv("SYNC_TAKES_US");
  if (delay_us != nullptr) usleep(static_cast<useconds_t>(std::strtoul(delay_us, nullptr, 10)));
  return static_cast<int>(syscall(call, fd));
}

}  // namespace

extern "C" int fsync(int fd) { return Sync(SYS_fsync, fd); }
extern "C" int fdatasync(int fd) { return Sync(SYS_fdatasync, fd); }
