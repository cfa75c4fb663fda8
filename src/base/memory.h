// What the process knows of its own memory. The release build's allocator is jemalloc; other
// builds have the C library's, which is not asked.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/os/pages.h"

namespace metastore::server {

struct MemoryInfo {
  uint64_t resident_bytes = 0;
  uint64_t peak_resident_bytes = 0;
  uint64_t system_bytes = 0;     // of the machine
  uint64_t allocated_bytes = 0;  // by the program; resident_bytes where the allocator is not asked
  uint64_t active_bytes = 0;     // in pages that hold allocations
  uint64_t free_bytes = 0;       // resident pages that the allocator keeps for later
};
MemoryInfo ReadMemoryInfo();

uint64_t MachineMemory();
// Whether `ulimit -v` or `ulimit -d` is set.
bool HasAddressLimit();
// What the process may use: the machine's memory, or less where its control groups (cgroups, of
// either version) or its rlimits allow less. 0: it cannot be read now.
uint64_t ReadMemoryLimit();
// The same, as it was at the first call or as it was last set.
uint64_t MemoryLimit();
void SetMemoryLimit(uint64_t bytes);
// The least limit of the groups that the file /proc/self/cgroup names, and of those around them,
// below the directory where they are mounted; UINT64_MAX: none; 0: unknown.
uint64_t LimitOfGroups(const std::string& groups, const std::string& mounted);
// What the caches leave free of this much memory, for the kernel's page cache and for sudden needs.
uint64_t KernelRoom(uint64_t memory_bytes);
// What all programs on the machine, and in the groups of this process, can still take and leave the
// kernel the room that a node of this size needs. Negative if memory is short.
int64_t SpareMemory(const std::string& groups = os::kOwnGroupsFile,
                    const std::string& mounted = os::kGroupsDirectory,
                    const std::string& meminfo = os::kMemoryFile);

std::string_view AllocatorName();  // "jemalloc", "libc"
// Gives free pages back to the system.
void PurgeMemory();

}  // namespace metastore::server
