#include "disk/restore_mark.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <vector>

#include "disk/file.h"
#include "disk/layout.h"
#include "disk/stream_files.h"
#include "disk/volumes.h"

namespace metastore::engine {
namespace {

constexpr std::string_view kShardFolders = "shard-#";

std::atomic<bool> holds_mark = false;

// What to do about the parts that a restore writes.
enum class Written { kRefuse, kAllow, kDiscard };

Status CheckEmpty(const std::string& directory, Written written) {
  const bool discards = written == Written::kDiscard;
  if (discards) RETURN_IF_ERROR(RemoveParts(directory, kRestore));
  const Result<std::vector<std::string>> names = ListDirectory(directory);
  RETURN_IF_ERROR(names.status());
  Status first;
  for (const std::string& name : *names) {
    const std::string path = directory + "/" + name;
    Result<bool> is_harmless =
        MatchesName("lost+found RESTORING RESTORED RESTORED.tmp VOLUMES VOLUMES.tmp", name) ||
        (MatchesName("search snapshot", name) && IsElsewhere(path));
    for (const Part part : {Part::kState, Part::kLog}) {
      if (name == NameOf(part)) is_harmless = IsVacant(directory, part);
    }
    if (written == Written::kAllow && IsPartWith(name, kRestore)) is_harmless = true;
    Status checked = is_harmless.status();
    // Behind a link, a node would not find the mark.
    if (std::error_code error; MatchesName(kShardFolders, name) && IsDirectory(path) &&
                               !std::filesystem::is_symlink(path, error)) {
      checked = CheckEmpty(path, written);
      if (discards) ::rmdir(path.c_str());
    } else if (checked.ok() && !*is_harmless) {
      checked = Status::InvalidArgument(fmt::format(
          "{} is not empty (it has {}); restore never overwrites data, so choose a new --data-dir",
          directory, path));
    }
    // A folder that could not be emptied outweighs a foreign file.
    if (first.ok() || (!checked.ok() && checked.code() != Code::kInvalidArgument)) first = checked;
  }
  return first;
}

Status RunLocked(const std::string& directory, bool was_marked,
                 const std::function<Status()>& restore) {
  // Every node that has run leaves files that no restore writes.
  Status status = was_marked ? CheckEmpty(directory, Written::kAllow) : Status::Ok();
  if (status.code() == Code::kInvalidArgument || (was_marked && HasNewVolume(directory))) {
    return Status::InvalidArgument(fmt::format(
        "{} has got other files or volumes since a restore into it was interrupted, so nothing is "
        "deleted. If you have put a node's whole data there, delete {}; otherwise choose a new "
        "--data-dir",
        directory, PathOf(directory, Part::kRestoring)));
  }
  // Another restore may have run since the first check.
  if (status.ok())
    status = CheckEmpty(directory, was_marked ? Written::kDiscard : Written::kRefuse);
  bool is_clean = !was_marked;
  if (status.ok()) status = SyncDirectory(directory);
  if (status.ok()) {
    holds_mark = true;
    status = restore();
    holds_mark = false;
    const Code left = status.ok() ? Code::kOk : CheckEmpty(directory, Written::kDiscard).code();
    is_clean = left == Code::kOk || left == Code::kInvalidArgument;
  }
  if (!is_clean) return {status.code(), status.message() + "; repeat the restore"};
  Status removed = RemoveOwn(directory, Part::kRestoring);
  if (removed.ok()) removed = SyncDirectory(directory);
  return status.ok() ? removed : status;
}

}  // namespace

Status RestoreUnderMark(const std::string& directory, const std::function<Status()>& restore) {
  RETURN_IF_ERROR(CheckVolumes(directory));
  const bool existed = Exists(directory);
  RETURN_IF_ERROR(CreateDirectories(directory));
  RETURN_IF_ERROR(CheckOwn(directory, Part::kRestoring));
  const std::string path = PathOf(directory, Part::kRestoring);
  int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  const bool was_marked = fd >= 0;
  if (!was_marked && errno == ENOENT) {
    // The mark allows deleting, so it must never stand beside older data.
    RETURN_IF_ERROR(CheckEmpty(directory, Written::kRefuse));
    RETURN_IF_ERROR(RecordVolumes(directory));
    fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  }
  if (fd < 0) return ErrnoStatus("open", path, errno);
  struct stat mark = {};
  const bool is_locked =
      ::flock(fd, LOCK_EX | LOCK_NB) == 0 && ::fstat(fd, &mark) == 0 && mark.st_nlink > 0;
  Status status =
      is_locked ? RunLocked(directory, was_marked, restore)
                : Status(Code::kUnavailable, "another process is restoring into " + directory);
  ::close(fd);
  if (!status.ok() && !existed) ::rmdir(directory.c_str());
  return status;
}

Status CheckNotRestoring(const std::string& directory) {
  std::error_code error;
  const std::filesystem::path real = std::filesystem::weakly_canonical(directory, error);
  const bool is_shard = MatchesName(kShardFolders, real.filename().string());
  for (const std::string& marked :
       {directory, is_shard ? real.parent_path().string() : directory}) {
    const std::string mark = PathOf(marked, Part::kRestoring);
    if (::access(mark.c_str(), F_OK) != 0 && errno == EIO)
      return ErrnoStatus("examine", mark, errno);
    if (holds_mark || !HasOwn(marked, Part::kRestoring)) continue;
    return Status::InvalidArgument(
        "a restore into " + marked +
        " was interrupted or is still running, so it holds no data yet; repeat the "
        "restore, or set restore-from");
  }
  return Status::Ok();
}

}  // namespace metastore::engine
