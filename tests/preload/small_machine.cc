// For LD_PRELOAD: reports as much physical memory as MACHINE_MEMORY_MB says, so that a node sizes
// itself as it would in a container. The file in MACHINE_MEMINFO, if any, replaces /proc/meminfo,
// and the one in MACHINE_LIMIT the limit of every cgroup.
#include <dlfcn.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

using Value = decltype(sysconf(0));

// The C library's own function. dlsym would allocate, and the allocator calls sysconf as it starts.
extern "C" Value LibrarySysconf(int name) asm("__sysconf");

extern "C" Value sysconf(int name) noexcept {
  const char* const megabytes = name == _SC_PHYS_PAGES ? std::getenv("MACHINE_MEMORY_MB") : nullptr;
  if (megabytes == nullptr) return LibrarySysconf(name);
  return (std::strtol(megabytes, nullptr, 10) << 20) / LibrarySysconf(_SC_PAGESIZE);
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the library's are reserved
extern "C" FILE* fopen64(const char* path, const char* mode) {
  static const auto next = reinterpret_cast<decltype(&fopen64)>(dlsym(RTLD_NEXT, "fopen64"));
  const char* const limit = std::getenv("MACHINE_LIMIT");
  if (limit != nullptr && std::strstr(path, "/memory.max") != nullptr) return next(limit, mode);
  // What the real groups hold must not count against that limit.
  if (limit != nullptr && std::strstr(path, "/memory.stat") != nullptr) path = "/dev/null";
  const char* const other = std::getenv("MACHINE_MEMINFO");
  return next(other != nullptr && std::strcmp(path, "/proc/meminfo") == 0 ? other : path, mode);
}
