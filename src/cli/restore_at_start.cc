// RESTORED := ("--from\n" path "\n" | "--shard\n" id "\n")+ ["--until\n" point "\n"]
#include "cli/restore_at_start.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/os/process.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/restore_mark.h"
#include "disk/storage.h"
#include "disk/stream_files.h"

namespace metastore {
namespace {

using engine::Part;

constexpr int kPollMs = 20;
// An element of restore-from that chooses a shard.
constexpr std::string_view kShardPrefix = "shard=";

std::vector<std::string> SourceArguments(const server::Settings& settings) {
  std::vector<std::string> arguments;
  for (const std::string& path : settings.restore_from) {
    if (path.starts_with(kShardPrefix)) {
      arguments.insert(arguments.end(), {"--shard", path.substr(kShardPrefix.size())});
    } else {
      arguments.insert(arguments.end(), {"--from", path});
    }
  }
  if (!settings.restore_until.empty()) {
    arguments.insert(arguments.end(), {"--until", settings.restore_until});
  }
  return arguments;
}

std::string MarkText(const server::Settings& settings) {
  std::string text;
  for (const std::string& argument : SourceArguments(settings)) text += argument + "\n";
  return text;
}

// Runs this binary with the stop signals unblocked.
Result<pid_t> Spawn(std::vector<std::string> arguments) {
  std::vector<char*> argv(arguments.size() + 1);
  for (size_t i = 0; i < arguments.size(); ++i) argv[i] = arguments[i].data();
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  pid_t child = 0;
  const int error =
      posix_spawn(&child, os::OwnProgram(), nullptr, &attributes, argv.data(), os::Environment());
  posix_spawnattr_destroy(&attributes);
  if (error != 0) return engine::ErrnoStatus("run", os::OwnProgram(), error);
  return child;
}

}  // namespace

Status UndoInterruptedRestore(const server::Settings& settings) {
  if (settings.restore_from.empty() || !HasOwn(settings.data_dir, Part::kRestoring))
    return Status::Ok();
  log::info("discarding what an interrupted restore has written");
  return engine::RestoreUnderMark(settings.data_dir, Status::Ok);
}

Status CheckWasRestored(const server::Settings& settings) {
  const std::string expected = MarkText(settings);
  const Result<std::string> mark =
      engine::ReadSmallFile(PathOf(settings.data_dir, Part::kRestored), expected.size());
  if (mark.ok() && *mark == expected) return Status::Ok();
  if (engine::storage::MayPass(mark.status().message())) return mark.status();
  return Status::InvalidArgument(
      "data directory " + settings.data_dir +
      " holds other data, which restore-from never overwrites; move it away to restore, or remove "
      "restore-from to start on it");
}

// A replay sets signal handlers and process-wide limits, so it gets a process of its own.
Status RestoreFirstMember(const server::Settings& settings, StartupWait* wait) {
  std::vector<std::string> arguments = SourceArguments(settings);
  arguments.insert(arguments.begin(), {"metaStore", "restore", "--data-dir", settings.data_dir,
                                       "--id", "1", "--peer-url", settings.cluster.front()});
  log::info("restoring {}", settings.restore_from.front());
  const Result<pid_t> child = Spawn(arguments);
  if (!child.ok()) return child.status();
  int outcome = 0;
  pid_t ended = 0;
  while ((ended = waitpid(*child, &outcome, wait->interrupted() ? 0 : WNOHANG)) == 0) {
    if (!wait->Sleep(kPollMs)) kill(*child, SIGTERM);
  }
  if (ended < 0) return engine::ErrnoStatus("wait for", "the restore", errno);
  if (outcome == 0) return Status::Ok();
  // It may have failed after its commit point.
  if (!Exists(PathOf(settings.data_dir, Part::kIdentity)) && errno == ENOENT)
    (void)ForgetRestore(settings);
  if (wait->interrupted()) {
    log::info("the restore was interrupted, and begins again at the next start");
    return Status::Ok();
  }
  return Status::InvalidArgument(
      "the restore failed, and has written the cause to standard error; check restore-from and "
      "restore-until");
}

Status MarkRestored(const server::Settings& settings) {
  RETURN_IF_ERROR(engine::CreateDirectories(settings.data_dir));
  return WriteOwn(settings.data_dir, Part::kRestored, MarkText(settings));
}

Status ForgetRestore(const server::Settings& settings) {
  return HasOwn(settings.data_dir, Part::kRestored) ? RemoveOwn(settings.data_dir, Part::kRestored)
                                                    : Status::Ok();
}

}  // namespace metastore
