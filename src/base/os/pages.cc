#include "base/os/pages.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <fstream>

#ifdef __APPLE__
#include <mach/mach.h>
#endif

#if METASTORE_LINUX
#include <sys/prctl.h>

extern "C" __attribute__((weak)) int mallctl(const char* name, void* old_value, size_t* old_size,
                                             void* new_value, size_t new_size);
#endif

namespace metastore::os {
namespace {

void* MapAnonymous(void* start, size_t bytes, int flags) {
  void* const mapped =
      ::mmap(start, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
  return mapped == MAP_FAILED ? nullptr : mapped;
}

uint64_t MaxRss() {
  rusage usage = {};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<uint64_t>(usage.ru_maxrss);
}

}  // namespace

#ifdef __APPLE__
uint64_t PeakResidentBytes() { return MaxRss(); }

MemoryUse ReadMemoryUse() {
  mach_task_basic_info_data_t info = {};
  mach_msg_type_number_t count = MACH_TASK_BASIC_INFO_COUNT;
  ::task_info(mach_task_self(), MACH_TASK_BASIC_INFO, reinterpret_cast<task_info_t>(&info), &count);
  return {.resident_bytes = info.resident_size};
}
#else
uint64_t PeakResidentBytes() { return MaxRss() * 1024; }
#endif

#if METASTORE_LINUX

MemoryUse ReadMemoryUse() {
  const auto page = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  uint64_t mapped = 0, resident = 0, data = 0, other = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> other >> other >> other >> data;
  return {resident * page, mapped * page, data * page};
}

void* MapStack(size_t bytes) { return MapAnonymous(nullptr, bytes, MAP_STACK); }
bool DiscardPages(void* start, size_t bytes) { return ::madvise(start, bytes, MADV_DONTNEED) == 0; }
void PreferHugePages(void* start, size_t bytes) { ::madvise(start, bytes, MADV_HUGEPAGE); }
void AllowHugePages(bool allow) { ::prctl(PR_SET_THP_DISABLE, allow ? 0 : 1, 0, 0, 0); }
AllocatorControl Jemalloc() { return mallctl; }

#else

#ifndef __APPLE__
MemoryUse ReadMemoryUse() { return {.resident_bytes = PeakResidentBytes()}; }
#endif
void* MapStack(size_t bytes) { return MapAnonymous(nullptr, bytes, 0); }
// MADV_DONTNEED would only be a hint, and could leave the old contents.
bool DiscardPages(void* start, size_t bytes) {
  return MapAnonymous(start, bytes, MAP_FIXED | MAP_NORESERVE) != nullptr;
}
void PreferHugePages(void* /*start*/, size_t /*bytes*/) {}
void AllowHugePages(bool /*allow*/) {}
AllocatorControl Jemalloc() { return nullptr; }

#endif

}  // namespace metastore::os
