#include "cli/stand_in/store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "config/temporary_store.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::stand_in {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kLastingPrefix = "metastore-";
using server::kTemporaryPrefix;

// Returns a descriptor that holds the folder's lock, or -1 if another process has it.
int Lock(const std::string& folder) {
  const int fd = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0 || ::flock(fd, LOCK_EX | LOCK_NB) == 0) return fd;
  ::close(fd);
  return -1;
}

bool HasNode(const std::string& path) { return engine::HasOwn(path, engine::Part::kIdentity); }

// A temporary store has its identity only after its owner has locked it.
std::vector<std::string> StoresIn(const fs::path& folder, std::string_view prefix) {
  std::vector<std::string> paths;
  const Result<std::vector<std::string>> names = engine::ListDirectory(folder);
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    const std::string path = folder / name;
    struct stat file = {};
    if (name.starts_with(prefix) && ::lstat(path.c_str(), &file) == 0 && S_ISDIR(file.st_mode) &&
        file.st_uid == ::geteuid() && HasNode(path)) {
      paths.push_back(path);
    }
  }
  return paths;
}

std::string NameOfStore(const server::Settings& written, const fs::path& folder) {
  const server::Settings settings = server::Derive(written);
  const int64_t port = settings.redis_port != 0 ? settings.redis_port : settings.tls_port;
  if (port != 0) return fmt::format("{}{}", kLastingPrefix, port);
  // Fixtures give each server a socket with the same name in a folder of its own.
  std::error_code error;
  std::string name = fs::proximate(settings.unixsocket, folder, error);
  std::ranges::replace(name, '/', '_');
  return std::string(kLastingPrefix) + name;
}

}  // namespace

Result<Store> FindLastingStore(server::Loaded* loaded) {
  const std::string& named = loaded->settings.data_dir;
  // The option data-dir, unlike dir, names the store itself.
  if (loaded->redis_dir.empty() && !named.empty()) return Store{named};
  const fs::path folder = loaded->redis_dir.empty() ? "." : loaded->redis_dir;
  if (HasNode(folder)) return Store{folder};
  const std::string own = folder / NameOfStore(loaded->settings, folder);
  if (HasNode(own)) return Store{own};
  // Taking another store over would rob a server that is only stopped.
  if (const auto others = StoresIn(folder, kLastingPrefix); !others.empty()) {
    loaded->warnings.push_back(fmt::format(
        "{} is a new store; to use that of another port, such as {}, name it with --dir", own,
        others[0]));
  }
  return Store{own};
}

Result<Store> ClaimTemporaryStore() {
  std::error_code error;
  const fs::path folder = fs::temp_directory_path(error);
  if (error) return Status::IoError("cannot use TMPDIR for a temporary store: " + error.message());
  for (const std::string& path : StoresIn(folder, kTemporaryPrefix)) {
    const int fd = Lock(path);
    if (fd < 0) continue;
    (void)engine::RemoveTree(path);  // The next start tries again.
    ::close(fd);
  }
  std::string path = folder / (std::string(kTemporaryPrefix) + "XXXXXX");
  if (::mkdtemp(path.data()) == nullptr || Lock(path) < 0)
    return engine::ErrnoStatus("create", path, errno);
  return Store{path, /*is_temporary=*/true};
}

}  // namespace metastore::stand_in
