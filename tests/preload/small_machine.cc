// For LD_PRELOAD: reports as much physical memory as MACHINE_MEMORY_MB says, so that a node sizes
// itself as it would in a container.
#include <unistd.h>

#include <cstdlib>

using Value = decltype(sysconf(0));

// The C library's own function. dlsym would allocate, and the allocator calls sysconf as it starts.
extern "C" Value LibrarySysconf(int name) asm("__sysconf");

extern "C" Value sysconf(int name) noexcept {
  const char* const megabytes = name == _SC_PHYS_PAGES ? std::getenv("MACHINE_MEMORY_MB") : nullptr;
  if (megabytes == nullptr) return LibrarySysconf(name);
  return (std::strtol(megabytes, nullptr, 10) << 20) / LibrarySysconf(_SC_PAGESIZE);
}
