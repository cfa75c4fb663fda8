// A library for LD_PRELOAD, with which power_cuts.py sees what the server is writing: it prints
// "created THREAD PATH" for each new file.
//
// With SKIP_LOG_SYNC in the environment, it also turns the syncs of the Raft log's segments into
// no-ops. That is the defect which the test must be able to find.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static void Report(const char* path) {
  char thread[16] = "";
  prctl(PR_GET_NAME, thread);
  dprintf(STDOUT_FILENO, "created %s %s\n", thread, path);
}

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int has_mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
  const mode_t mode = has_mode ? va_arg(rest, mode_t) : 0;
  va_end(rest);
  const int fd = syscall(SYS_openat, AT_FDCWD, path, flags, mode);
  if (fd >= 0 && (flags & O_CREAT)) Report(path);
  return fd;
}

int open64(const char* path, int flags, ...) __attribute__((alias("open")));

int mkostemps(char* path, int suffix_length, int flags) {
  int (*next)(char*, int, int) = dlsym(RTLD_NEXT, "mkostemps");
  const int fd = next(path, suffix_length, flags);
  if (fd >= 0) Report(path);
  return fd;
}

static int SkipsSync(int fd) {
  if (getenv("SKIP_LOG_SYNC") == NULL) return 0;
  char link[32];
  char path[PATH_MAX] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, path, sizeof path - 1) > 0 && fnmatch("*/raft/*.log", path, 0) == 0;
}

int fsync(int fd) { return SkipsSync(fd) ? 0 : syscall(SYS_fsync, fd); }

int fdatasync(int fd) { return SkipsSync(fd) ? 0 : syscall(SYS_fdatasync, fd); }
