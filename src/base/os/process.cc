#include "base/os/process.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <string>
#include <thread>

#include "base/check.h"
#include "base/parse.h"

#if METASTORE_LINUX
#include <sys/prctl.h>
#endif
#ifdef __APPLE__
#include <sys/sysctl.h>
extern "C" char** environ;
#endif

namespace metastore::os {
namespace {

pthread_t main_thread;

}  // namespace

char** Environment() { return environ; }

void SignalMainThread(int signal) { ::pthread_kill(main_thread, signal); }

int64_t RaiseDescriptorLimit() {
  rlimit limit = {};
  CHECK_EQ(::getrlimit(RLIMIT_NOFILE, &limit), 0);
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
#ifdef __APPLE__
  // The kernel accepts a higher limit than it grants.
  int granted = 0;
  size_t size = sizeof granted;
  const bool is_known = ::sysctlbyname("kern.maxfilesperproc", &granted, &size, nullptr, 0) == 0;
  limit.rlim_cur = std::min(limit.rlim_max, is_known ? static_cast<rlim_t>(granted) : before);
#endif
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = before;
  return static_cast<int64_t>(std::min<rlim_t>(limit.rlim_cur, INT32_MAX));
}

#if METASTORE_LINUX

void StartProcess(char** argv) {
  main_thread = ::pthread_self();
  // The kernel names a restarted process "exe", which pgrep would not find.
  char name[16] = {};
  if (argv[0] == nullptr || ::prctl(PR_GET_NAME, name) != 0 || std::strcmp(name, "exe") != 0)
    return;
  const char* const slash = std::strrchr(argv[0], '/');
  ::prctl(PR_SET_NAME, slash == nullptr ? argv[0] : slash + 1);
}

const char* OwnProgram() { return "/proc/self/exe"; }

bool FillRandom(void* into, size_t bytes) {
  return ::getrandom(into, bytes, 0) == static_cast<ssize_t>(bytes);
}

void CloseDescriptorsAtExec() { ::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC); }

bool AwaitSignal(const sigset_t& signals, int timeout_ms) {
  const timespec timeout{timeout_ms / 1000, int64_t{timeout_ms % 1000} * 1'000'000};
  return ::sigtimedwait(&signals, nullptr, &timeout) > 0;
}

#else

// The process never changes its directory, so a relative path stays valid.
static std::string& own_program = *new std::string();

void StartProcess(char** argv) {
  main_thread = ::pthread_self();
  own_program = argv[0] == nullptr ? "" : argv[0];
  const char* const path = std::getenv("PATH");
  if (path == nullptr || own_program.find('/') != std::string::npos) return;
  for (const std::string_view directory : SplitAtAny(path, ":")) {
    const std::string found = std::string(directory) + "/" + own_program;
    if (::access(found.c_str(), X_OK) != 0) continue;
    own_program = found;
    return;
  }
}

const char* OwnProgram() { return own_program.c_str(); }

bool FillRandom(void* into, size_t bytes) { return ::getentropy(into, bytes) == 0; }

void CloseDescriptorsAtExec() {
  const int64_t end = std::min<int64_t>(::sysconf(_SC_OPEN_MAX), 1 << 20);
  for (int fd = STDERR_FILENO + 1; fd < end; ++fd) ::fcntl(fd, F_SETFD, FD_CLOEXEC);
}

bool AwaitSignal(const sigset_t& signals, int timeout_ms) {
  constexpr int kPollMs = 10;
  for (;; timeout_ms -= kPollMs) {
    sigset_t pending;
    ::sigpending(&pending);
    for (int number = 1; number < NSIG; ++number) {
      if (sigismember(&signals, number) != 1 || sigismember(&pending, number) != 1) continue;
      return ::sigwait(&signals, &number) == 0;
    }
    if (timeout_ms <= 0) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(std::min(timeout_ms, kPollMs)));
  }
}

#endif

}  // namespace metastore::os
