#include "base/memory.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <utility>

#include "base/mutex.h"

// jemalloc's control function, where it is linked in.
extern "C" __attribute__((weak)) int mallctl(const char* name, void* old_value, size_t* old_size,
                                             void* new_value, size_t new_size);

// What jemalloc reads before main; the environment's MALLOC_CONF comes behind it. Threads hand
// memory on here: what one allocates another frees. With an arena for each, and 10 s until memory
// that is free goes back to the system, a loaded node gave back what it needed again a moment
// later, and page faults were a third of what some of its threads did.
extern "C" {
const char* malloc_conf = "narenas:1,dirty_decay_ms:300000,thp:always";
}

namespace metastore::server {
namespace {

uint64_t MachineMemory() {
  return static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
         static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

// These limits also count addresses that hold no memory, such as thread stacks and the allocator's
// free ranges, so only half is taken as usable.
uint64_t UsableUnderRlimits() {
  uint64_t least = UINT64_MAX;
  for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {
    rlimit limit = {};
    if (::getrlimit(resource, &limit) == 0) least = std::min<uint64_t>(least, limit.rlim_cur / 2);
  }
  return least;
}

uint64_t ReadJemalloc(const char* name) {
  size_t value = 0;
  size_t size = sizeof value;
  return mallctl(name, &value, &size, nullptr, 0) == 0 ? value : 0;
}

}  // namespace

MemoryInfo ReadMemoryInfo(uint64_t mapped_bytes) {
  MemoryInfo info;
  const uint64_t page = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  info.system_bytes = MachineMemory();
  if (FILE* statm = std::fopen("/proc/self/statm", "r")) {
    unsigned long long total = 0, resident = 0;
    if (std::fscanf(statm, "%llu %llu", &total, &resident) == 2) {
      info.resident_bytes = resident * page;
    }
    std::fclose(statm);
  }
  struct rusage usage = {};
  ::getrusage(RUSAGE_SELF, &usage);
  info.peak_resident_bytes =
      std::max(info.resident_bytes, static_cast<uint64_t>(usage.ru_maxrss) * 1024);
  info.allocated_bytes = info.resident_bytes;
  info.active_bytes = info.resident_bytes;
  if (mallctl != nullptr) {
    // Its statistics are a snapshot that a write to "epoch" renews.
    uint64_t epoch = 1;
    size_t size = sizeof epoch;
    mallctl("epoch", &epoch, &size, &epoch, size);
    const uint64_t allocated = ReadJemalloc("stats.allocated");
    const uint64_t active = ReadJemalloc("stats.active");
    if (allocated != 0) info.allocated_bytes = allocated + mapped_bytes;
    if (active != 0) info.active_bytes = active + mapped_bytes;
  }
  return info;
}

uint64_t MemoryLimit() {
  static const uint64_t limit = std::min({MachineMemory(), UsableUnderRlimits(),
                                          LimitOfGroups("/proc/self/cgroup", "/sys/fs/cgroup")});
  return limit;
}

uint64_t LimitOfGroups(const std::string& groups, const std::string& mounted) {
  uint64_t least = UINT64_MAX;
  std::ifstream lines(groups);
  // number:controllers:path, where version 2 has no controllers.
  for (std::string line; std::getline(lines, line);) {
    const size_t controllers = line.find(':') + 1;
    const size_t path = line.find('/', controllers);
    if (path == line.npos) continue;
    const std::string_view named(&line[controllers], path - 1 - controllers);
    if (!named.empty() && named != "memory") continue;
    const std::string file = named.empty() ? "/memory.max" : "/memory.limit_in_bytes";
    const std::string top = named.empty() ? mounted : mounted + "/memory";
    std::string group = line.substr(path);
    while (true) {
      uint64_t bytes;
      // "max" is no number.
      if (std::ifstream(top + group + file) >> bytes) least = std::min(least, bytes);
      if (group.empty()) break;
      group.resize(group.rfind('/'));
    }
  }
  return least;
}

std::string_view AllocatorName() { return mallctl != nullptr ? "jemalloc" : "libc"; }

void AllowHugePages(bool allow) { ::prctl(PR_SET_THP_DISABLE, allow ? 0 : 1, 0, 0, 0); }

void PurgeMemory() {
  // 4096 is MALLCTL_ARENAS_ALL.
  if (mallctl != nullptr) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

void KeepFreePages(bool keep) {
  static Mutex mutex;
  static bool keeps = true;
  const MutexLock lock(mutex);
  if (std::exchange(keeps, keep) == keep || mallctl == nullptr) return;
  ssize_t decay_ms = 0;
  size_t size = sizeof(decay_ms);
  if (keep) mallctl("opt.dirty_decay_ms", &decay_ms, &size, nullptr, 0);
  mallctl("arena.0.dirty_decay_ms", nullptr, nullptr, &decay_ms, size);
}

}  // namespace metastore::server
