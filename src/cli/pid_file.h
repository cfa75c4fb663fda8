// PidFile: the file named by the option pidfile, which exists while the object does. As in Redis, a
// failure to write it is only a warning: stock files name a directory that needs root.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "base/log.h"
#include "base/os/file_modes.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore {

class PidFile {
 public:
  explicit PidFile(const std::string& path) {
    if (path.empty()) return;
    if (HasOwn(path, engine::Shape::kAnyFile) && !HasOwn(path, engine::Shape::kNumbers)) {
      log::warn("pidfile {} holds other text than a process ID; continuing without it", path);
      return;
    }
    const int fd = os::OpenForOthers(path, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_NONBLOCK);
    struct stat file = {};
    if (fd < 0 || !engine::WriteAt(fd, 0, std::to_string(::getpid()) + "\n")) {
      log::warn("cannot write pidfile {}: {}; continuing without it", path, std::strerror(errno));
    } else if (::fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) {
      written_path_ = path;
    }
    if (fd >= 0) ::close(fd);
  }
  ~PidFile() {
    if (!written_path_.empty()) (void)RemoveOwn(written_path_, engine::Shape::kNumbers);
  }
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

 private:
  std::string written_path_;
};

}  // namespace metastore
