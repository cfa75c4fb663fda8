#include "cli/repair/restart.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include "base/last_words.h"
#include "base/log.h"
#include "disk/file.h"
#include "disk/storage.h"

namespace metastore {
namespace {

// This is the running binary even if a package upgrade has replaced its file.
constexpr char kRunningBinary[] = "/proc/self/exe";

char** arguments = nullptr;
std::atomic<bool> is_restarting = false;

void Execute(int /*signal*/) {
  // A descriptor that stayed open could hold a port or the directory's lock.
  close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
  execv(kRunningBinary, arguments);
  EndProcess(EXIT_FAILURE, engine::ErrnoStatus("run", kRunningBinary, errno).message());
}

}  // namespace

void PrepareRestart(char** argv) {
  arguments = argv;
  // The kernel names a restarted process "exe", which pgrep would not find.
  char name[16] = {};
  if (argv[0] == nullptr || prctl(PR_GET_NAME, name) != 0 || std::strcmp(name, "exe") != 0) return;
  const char* const slash = std::strrchr(argv[0], '/');
  prctl(PR_SET_NAME, slash == nullptr ? argv[0] : slash + 1);
}

void RestartProcess() {
  if (!is_restarting.exchange(true)) {
    engine::storage::ExitIfMoved();
    log::info("restarting");
    // The main thread does it. The new process inherits the priority of the thread that calls exec,
    // and that of a script's thread is low.
    signal(SIGUSR2, Execute);
    tgkill(getpid(), getpid(), SIGUSR2);
  }
  for (;;) pause();
}

}  // namespace metastore
