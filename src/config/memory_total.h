// The node's memory, and the sizes that follow from it. docs/operating/memory.md describes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/memory.h"
#include "config/settings.h"

namespace metastore::engine {
struct CacheSizes;  // engine/engine.h
}

namespace metastore::server {

// What an idle node holds: the program, its stacks, and the least that the caches keep.
inline constexpr uint64_t kBaseBytes = 56 << 20;

// node-memory, or what the process may use if that is less.
uint64_t NodeMemory(const Settings& settings);
// The bound on resident memory. The rest is for socket buffers, page tables and unwritten pages.
inline uint64_t UsableBytes(const Settings& settings) { return NodeMemory(settings) / 100 * 95; }
// The same, but 0 if the memory of clients is unlimited.
uint64_t MemoryTotal(const Settings& settings);
// The caches grow until the process holds this much.
uint64_t FillLevel(uint64_t memory_bytes);
// The most that the automatic caches hold together. It is modest if the node may share a machine.
uint64_t CacheShare(const Settings& settings);
bool IsCache(int64_t Settings::*option);
bool IsAuto(const Settings& settings, int64_t Settings::*cache);
// The most that each cache may hold.
engine::CacheSizes CacheSizesOf(const Settings& settings);
// What the block cache can be expected to hold when the other caches are in use.
uint64_t ExpectedBlockBytes(const Settings& settings);

// command-memory, as far as a node without clients and caches can meet it.
uint64_t OfferedCommandBytes(const Settings& settings);
// The part of command-memory that reads can always share, and that the node always offers.
uint64_t ReservedCommandBytes(const Settings& settings);
// What one request may hold while it arrives. It exceeds maxmemory-clients only if that is `auto`.
uint64_t LargeRequestBytes(const Settings& settings);
// Sizes the memory of reads and of compiled scripts, which all threads of the process share.
void SetCommandMemory(const Settings& settings);
// For all HTTP bodies together.
uint64_t HttpBodyBytes(uint64_t client_memory_bytes);

// What `auto` means for this option; nullopt if the option does not take it. It depends on no
// option but node-memory, and not on the number of cores.
std::optional<int64_t> AutoSize(int64_t Settings::*option, const Settings& settings);
// Lowers a default for a node of less than about 8 GB, where the program and one large command
// leave less for the rest.
uint64_t ScaledDown(uint64_t bytes, uint64_t memory_bytes);

// A sentence for the log; empty if the options fit.
std::string MemoryTotalWarning(const Settings& settings);

}  // namespace metastore::server
