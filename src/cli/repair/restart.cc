#include "cli/repair/restart.h"

#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

#include "base/last_words.h"
#include "base/log.h"
#include "base/os/file_modes.h"
#include "base/os/process.h"
#include "cli/subcommands/secret_arguments.h"
#include "disk/file.h"
#include "disk/storage.h"

namespace metastore {
namespace {

std::vector<char*>& arguments = *new std::vector<char*>();  // with their secrets
std::atomic<bool> is_restarting = false;
// It holds the process ID, which only a restart within the process keeps.
constexpr char kRestartVariable[] = "RESTARTED_METASTORE";
bool has_restarted = false;

void Execute(int /*signal*/) {
  // A descriptor that stayed open could hold a port or the directory's lock.
  os::CloseDescriptorsAtExec();
  umask(os::UsersMask());
  execv(os::OwnProgram(), arguments.data());
  EndProcess(EXIT_FAILURE, engine::ErrnoStatus("run", os::OwnProgram(), errno).message());
}

}  // namespace

void PrepareRestart(char** argv) {
  for (char** argument = argv; *argument != nullptr; ++argument) {
    arguments.push_back(strdup(*argument));
  }
  arguments.push_back(nullptr);
  const std::string pid = std::to_string(getpid());
  const char* const earlier = std::getenv(kRestartVariable);  // NOLINT(concurrency-mt-unsafe)
  has_restarted = earlier != nullptr && pid == earlier;
  setenv(kRestartVariable, pid.c_str(), /*overwrite=*/1);  // NOLINT(concurrency-mt-unsafe)
  cli::HideSecretArguments(argv);
  os::KeepNewFilesPrivate();
}

bool HasRestartedItself() { return has_restarted; }

void RestartProcess() {
  if (!is_restarting.exchange(true)) {
    engine::storage::ExitIfMoved();
    log::info("restarting");
    // The main thread does it. The new process inherits the priority of the thread that calls exec,
    // and that of a script's thread is low.
    signal(SIGUSR2, Execute);
    os::SignalMainThread(SIGUSR2);
  }
  for (;;) pause();
}

}  // namespace metastore
