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

fs::path FolderOf(const server::Loaded& loaded) {
  std::error_code error;
  return loaded.redis_dir.empty() ? fs::current_path(error) : fs::absolute(loaded.redis_dir, error);
}

std::string OwnStore(const server::Loaded& loaded) {
  const server::Settings settings = server::Derive(loaded.settings);
  const int64_t port = settings.redis_port != 0 ? settings.redis_port : settings.tls_port;
  // Fixtures give each server a socket with the same name in a folder of its own.
  std::error_code error;
  std::string name = port != 0
                         ? std::to_string(port)
                         : fs::proximate(settings.unixsocket, FolderOf(loaded), error).string();
  // For Redis, another file is another set of data.
  if (loaded.dbfilename != server::Loaded().dbfilename) name += "-" + loaded.dbfilename;
  std::ranges::replace(name, '/', '_');
  return FolderOf(loaded) / (std::string(kLastingPrefix) + name);
}

void WarnOfNewerDump(const std::string& store, server::Loaded* loaded) {
  const fs::path dump = FolderOf(*loaded) / loaded->dbfilename;
  std::error_code error;
  if (!fs::is_regular_file(dump, error) ||
      fs::last_write_time(dump, error) <=
          fs::last_write_time(engine::PathOf(store, engine::Part::kIdentity), error)) {
    return;
  }
  loaded->warnings.push_back(fmt::format(
      "{} is not loaded, because the store {} exists; delete the store to start from that file",
      dump.string(), store));
}

}  // namespace

Status CheckNoStoreIsOverlooked(const server::Loaded& loaded, const std::string& data_dir) {
  if (loaded.dialect != server::Dialect::kRedis || loaded.names_store || HasNode(data_dir))
    return Status::Ok();
  const std::string store = OwnStore(loaded);
  if (!HasNode(store)) return Status::Ok();
  return Status::InvalidArgument(fmt::format(
      "{0} has the data that this server kept as redis-server; add --data-dir {0} to use it, or "
      "delete it",
      store));
}

Result<Store> FindLastingStore(server::Loaded* loaded) {
  if (loaded->names_store) return Store{loaded->settings.data_dir};
  const fs::path folder = FolderOf(*loaded);
  const std::string own = OwnStore(*loaded);
  if (HasNode(own)) {
    WarnOfNewerDump(own, loaded);
    return Store{own};
  }
  if (HasNode(folder)) return Store{folder};
  // Taking another store over would rob a server that is only stopped.
  std::vector<std::string> others = StoresIn(folder, kLastingPrefix);
  const std::string native = server::Derive(loaded->settings).data_dir;
  if (HasNode(native)) others.push_back(native);
  if (!others.empty()) {
    loaded->warnings.push_back(
        fmt::format("{} is a new store; to use another one, such as {}, name it with --data-dir",
                    own, others[0]));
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
