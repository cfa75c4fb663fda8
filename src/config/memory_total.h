// The memory total: the bound on a node's resident memory that follows from its options, and the
// default sizes that keep it within the memory that the node has. docs/operating/memory.md has the
// formula.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/settings.h"

namespace metastore::server {

// 0 if the memory of clients is unlimited.
uint64_t MemoryTotal(const Settings& settings);
// The parts of the total that have no option of their own.
uint64_t CompiledScriptBytes(const Settings& settings);
uint64_t HttpBodyBytes(uint64_t client_memory_bytes);

// What `auto` means for this option in a process with `memory_bytes`; nullopt if the option does
// not take it. It depends on no other option, and not on the number of cores.
std::optional<int64_t> AutoSize(int64_t Settings::*option, uint64_t memory_bytes);

// A sentence for the log; empty if the total fits.
std::string MemoryTotalWarning(const Settings& settings, uint64_t memory_bytes);

}  // namespace metastore::server
