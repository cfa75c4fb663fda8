#include "cli/repair/restart.h"

#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "base/last_words.h"
#include "base/log.h"
#include "base/os/process.h"
#include "disk/file.h"
#include "disk/storage.h"

namespace metastore {
namespace {

char** arguments = nullptr;
std::atomic<bool> is_restarting = false;

void Execute(int /*signal*/) {
  // A descriptor that stayed open could hold a port or the directory's lock.
  os::CloseDescriptorsAtExec();
  execv(os::OwnProgram(), arguments);
  EndProcess(EXIT_FAILURE, engine::ErrnoStatus("run", os::OwnProgram(), errno).message());
}

}  // namespace

void PrepareRestart(char** argv) { arguments = argv; }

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
