// The memory total: the bound on a node's resident memory that follows from its options, and the
// default sizes that keep it within the memory that the node has. docs/operating/memory.md has the
// formula.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/memory.h"
#include "config/settings.h"

namespace metastore::server {

// For a process with `memory_bytes`. 0 if the memory of clients is unlimited.
uint64_t MemoryTotal(const Settings& settings, uint64_t memory_bytes = MemoryLimit());
// The part of command-memory that the total reserves, for the write and again for all reads. A
// command that needs more borrows it from the caches and from unused parts (cli/memory_watch.h).
uint64_t ReservedCommandBytes(const Settings& settings, uint64_t memory_bytes = MemoryLimit());
// What one request may hold while it arrives. It exceeds maxmemory-clients only if that is `auto`.
uint64_t LargeRequestBytes(const Settings& settings, uint64_t memory_bytes);
// Sizes the memory of reads and of compiled scripts, which all threads of the process share.
void SetCommandMemory(const Settings& settings);
// The part of the total that HTTP bodies have.
uint64_t HttpBodyBytes(uint64_t client_memory_bytes);

// What `auto` means for this option in a process with `memory_bytes`; nullopt if the option does
// not take it. It depends on no other option, and not on the number of cores.
std::optional<int64_t> AutoSize(int64_t Settings::*option, uint64_t memory_bytes);

// A sentence for the log; empty if the total fits.
std::string MemoryTotalWarning(const Settings& settings, uint64_t memory_bytes);

}  // namespace metastore::server
