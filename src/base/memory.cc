#include "base/memory.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/queue_bytes.h"

// What jemalloc reads before main; the environment's MALLOC_CONF comes behind it. Threads hand
// memory on here: what one allocates another frees. With an arena for each, and 10 s until memory
// that is free goes back to the system, a loaded node gave back what it needed again a moment
// later, and page faults were a third of what some of its threads did.
extern "C" {
const char* malloc_conf = "narenas:1,dirty_decay_ms:300000,thp:always";
}

namespace metastore::server {
namespace {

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
  return os::Jemalloc()(name, &value, &size, nullptr, 0) == 0 ? value : 0;
}

// The sum of these fields of a file whose lines are a name and a number.
std::optional<uint64_t> SumOfFields(const std::string& path, std::string_view first,
                                    std::string_view second = {}) {
  std::optional<uint64_t> sum;
  std::ifstream file(path);
  uint64_t number = 0;
  for (std::string name; file >> name >> number; file.ignore(INT32_MAX, '\n')) {
    if (name == first || name == second) sum = sum.value_or(0) + number;
  }
  return sum;
}

// Visits each group of the process, and each around it, that has a limit. False: a file could not
// be opened for lack of descriptors or memory.
bool VisitLimits(const std::string& groups, const std::string& mounted,
                 const std::function<void(const std::string& directory, uint64_t bytes)>& visit) {
  bool is_complete = true;
  const auto open = [&](const std::string& path) {
    std::ifstream file(path);
    if (!file && (errno == EMFILE || errno == ENFILE || errno == ENOMEM)) is_complete = false;
    return file;
  };
  std::ifstream lines = open(groups);
  // number:controllers:path, where version 2 has no controllers.
  for (std::string line; std::getline(lines, line);) {
    const size_t controllers = line.find(':') + 1;
    const size_t path = line.find('/', controllers);
    if (path == line.npos) continue;
    const std::string_view named(&line[controllers], path - 1 - controllers);
    if (!named.empty() && named != "memory") continue;
    const std::string top = named.empty() ? mounted : mounted + "/memory";
    std::string group = line.substr(path);
    while (true) {
      // Above memory.high, the kernel slows the process almost to a halt.
      for (const char* file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"}) {
        uint64_t bytes;
        // "max" is no number.
        if (open(top + group + file) >> bytes) visit(top + group, bytes);
      }
      if (group.empty()) break;
      group.resize(group.rfind('/'));
    }
  }
  return is_complete;
}

std::atomic<uint64_t>& KnownLimit() {
  static std::atomic<uint64_t> bytes = ReadMemoryLimit();
  return bytes;
}

}  // namespace

uint64_t MachineMemory() {
  return static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
         static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

bool HasAddressLimit() { return UsableUnderRlimits() < RLIM_INFINITY / 2; }

MemoryInfo ReadMemoryInfo() {
  MemoryInfo info;
  info.system_bytes = MachineMemory();
  info.resident_bytes = os::ReadMemoryUse().resident_bytes;
  info.peak_resident_bytes = std::max(info.resident_bytes, os::PeakResidentBytes());
  info.allocated_bytes = info.resident_bytes;
  info.active_bytes = info.resident_bytes;
  if (const os::AllocatorControl control = os::Jemalloc()) {
    // Its statistics are a snapshot that a write to "epoch" renews.
    uint64_t epoch = 1;
    size_t size = sizeof epoch;
    control("epoch", &epoch, &size, &epoch, size);
    const uint64_t allocated = ReadJemalloc("stats.allocated");
    const uint64_t active = ReadJemalloc("stats.active");
    if (allocated != 0) info.allocated_bytes = allocated;
    if (active != 0) info.active_bytes = active;
    // 4096 is MALLCTL_ARENAS_ALL. On arm64, jemalloc's pages can be larger than the kernel's.
    info.free_bytes = ReadJemalloc("stats.arenas.4096.pdirty") * ReadJemalloc("arenas.page");
  }
  return info;
}

uint64_t ReadMemoryLimit() {
  return std::min({MachineMemory(), UsableUnderRlimits(),
                   LimitOfGroups(os::kOwnGroupsFile, os::kGroupsDirectory)});
}

uint64_t MemoryLimit() { return KnownLimit(); }

void SetMemoryLimit(uint64_t bytes) { KnownLimit() = bytes; }

uint64_t LimitOfGroups(const std::string& groups, const std::string& mounted) {
  uint64_t least = UINT64_MAX;
  const auto lower = [&](auto&, uint64_t bytes) { least = std::min(least, bytes); };
  return VisitLimits(groups, mounted, lower) ? least : 0;
}

uint64_t KernelRoom(uint64_t memory_bytes) {
  return std::max(memory_bytes / 8, std::min<uint64_t>(96 << 20, memory_bytes / 4));
}

int64_t SpareMemory(const std::string& groups, const std::string& mounted,
                    const std::string& meminfo) {
  const uint64_t machine = MachineMemory();
  const auto room = [](uint64_t bytes) {
    return KernelRoom(std::min<uint64_t>(bytes, NodeMemoryBytes()));
  };
  // The kernel has already set some memory aside in this figure.
  const uint64_t available = SumOfFields(meminfo, "MemAvailable:").value_or(machine >> 10) << 10;
  auto spare = static_cast<int64_t>(available - room(machine) / 2);
  // Thread stacks may take more addresses than UsableUnderRlimits has left for them.
  const os::MemoryUse use = os::ReadMemoryUse();
  for (const auto& [resource, used] :
       {std::pair(RLIMIT_AS, use.mapped_bytes), {RLIMIT_DATA, use.data_bytes}}) {
    rlimit limit = {};
    if (::getrlimit(resource, &limit) != 0 || limit.rlim_cur >= INT64_MAX) continue;
    spare = std::min(spare, static_cast<int64_t>(limit.rlim_cur / 4 * 3 - used));
  }
  VisitLimits(groups, mounted, [&](const std::string& directory, uint64_t bytes) {
    if (bytes >= machine) return;
    std::optional<uint64_t> used = SumOfFields(directory + "/memory.stat", "anon", "shmem");
    if (const auto older = SumOfFields(directory + "/memory.stat", "total_rss", "total_shmem")) {
      used = older;
    }
    spare = std::min(spare, static_cast<int64_t>(bytes - room(bytes) - used.value_or(0)));
  });
  return spare;
}

std::string_view AllocatorName() { return os::Jemalloc() != nullptr ? "jemalloc" : "libc"; }

void PurgeMemory() {
  if (os::Jemalloc() != nullptr) os::Jemalloc()("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

}  // namespace metastore::server
