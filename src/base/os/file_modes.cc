#include "base/os/file_modes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace metastore::os {
namespace {

constexpr mode_t kGroupAndOthers = 077;
mode_t users_mask = 022;

}  // namespace

void KeepNewFilesPrivate() { users_mask = ::umask(kGroupAndOthers); }

mode_t UsersMask() { return users_mask; }

int OpenForOthers(const std::string& path, int flags) {
  const int fd = ::open(path.c_str(), flags | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
  if (fd < 0) return ::open(path.c_str(), flags | O_CREAT | O_CLOEXEC, 0644);
  ::fchmod(fd, 0644 & ~users_mask);
  return fd;
}

void MakePrivate(const std::string& path) {
  struct stat about = {};
  if (::stat(path.c_str(), &about) != 0 || about.st_uid != ::geteuid()) return;
  if ((about.st_mode & kGroupAndOthers) == 0 || (about.st_mode & S_ISVTX) != 0) return;
  ::chmod(path.c_str(), about.st_mode & ~(S_IFMT | kGroupAndOthers));
}

}  // namespace metastore::os
