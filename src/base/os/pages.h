// The process's memory, as the system sees it. base/memory.h derives the node's figures from this.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/os/platform.h"

namespace metastore::os {

// Where the limits and the free memory are described. Without these files there is no limit.
inline constexpr const char* kOwnGroupsFile = kIsLinux ? "/proc/self/cgroup" : "";
inline constexpr const char* kGroupsDirectory = kIsLinux ? "/sys/fs/cgroup" : "";
inline constexpr const char* kMemoryFile = kIsLinux ? "/proc/meminfo" : "";

// A figure that the system does not give is 0.
struct MemoryUse {
  uint64_t resident_bytes = 0;
  uint64_t mapped_bytes = 0;  // what `ulimit -v` limits
  uint64_t data_bytes = 0;    // what `ulimit -d` limits
};
MemoryUse ReadMemoryUse();
uint64_t PeakResidentBytes();

// Null on failure.
void* MapStack(size_t bytes);
// Gives writable anonymous pages back. They stay mapped, and read as zeros.
bool DiscardPages(void* start, size_t bytes);
void PreferHugePages(void* start, size_t bytes);
// The allocator asks for transparent huge pages. This decides whether the process gets new ones.
void AllowHugePages(bool allow);

// jemalloc's mallctl, or null if the process has another allocator.
using AllocatorControl = int (*)(const char* name, void* old_value, size_t* old_size,
                                 void* new_value, size_t new_size);
AllocatorControl Jemalloc();

}  // namespace metastore::os
