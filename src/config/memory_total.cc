#include "config/memory_total.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "base/memory_budget.h"
#include "base/queue_bytes.h"
#include "engine/engine.h"
#include "script/compiled_cache.h"

namespace metastore::server {
namespace {

constexpr uint64_t kMegabyte = 1 << 20;
constexpr uint64_t kMaxHttpBodyBytes = 256 * kMegabyte;
// A machine that is too small for several nodes is not divided.
constexpr uint64_t kMinSharedCacheBytes = 768 * kMegabyte;

// A command that reads and rewrites data needs up to five times its size. The default of
// command-memory admits an eighth of the memory as data, up to 512 MB.
constexpr uint64_t kLargeCommandEighths = 5;
constexpr uint64_t kMaxLargeCommandBytes = 2560 * kMegabyte;

constexpr int64_t Settings::*kCaches[] = {
    &Settings::record_cache_bytes, &Settings::page_cache_bytes, &Settings::block_cache_bytes};

struct AutoOption {
  int64_t Settings::*member;
  uint64_t percent;
  uint64_t max_bytes = UINT64_MAX;
};

constexpr AutoOption kAutoOptions[] = {
    {&Settings::usage_table_bytes, 3},
    {&Settings::client_memory_bytes, 20, 1024 * kMegabyte},
    {&Settings::output_memory_bytes, 4, 128 * kMegabyte},
    {&Settings::log_cache_bytes, 2, 64 * kMegabyte},
    {&Settings::max_inflight_bytes, 2, 64 * kMegabyte},
};

uint64_t Bytes(int64_t size) { return static_cast<uint64_t>(size); }

uint64_t DefaultReservedBytes(uint64_t memory_bytes) {
  return std::max(ScaledDown(memory_bytes / 5, memory_bytes), 4 * kMegabyte);
}

}  // namespace

uint64_t NodeMemory(const Settings& settings) {
  const uint64_t given = Bytes(settings.node_memory_bytes);
  return given == 0 ? MemoryLimit() : std::min(given, MemoryLimit());
}

uint64_t MemoryTotal(const Settings& settings) {
  return settings.client_memory_bytes == 0 ? 0 : UsableBytes(settings);
}

uint64_t FillLevel(uint64_t memory_bytes) { return memory_bytes - KernelRoom(memory_bytes); }

uint64_t CacheShare(const Settings& settings) {
  const uint64_t memory = NodeMemory(settings);
  if (settings.node_memory_bytes != 0 || memory < MachineMemory()) return FillLevel(memory);
  return std::min(FillLevel(memory), std::max(memory / 4, kMinSharedCacheBytes));
}

bool IsCache(int64_t Settings::*option) { return std::ranges::count(kCaches, option) > 0; }

bool IsAuto(const Settings& settings, int64_t Settings::*cache) {
  return settings.*cache == AutoSize(cache, settings);
}

engine::CacheSizes CacheSizesOf(const Settings& settings) {
  const auto capped = [&](int64_t bytes) { return std::min(Bytes(bytes), NodeMemory(settings)); };
  return {capped(settings.block_cache_bytes), capped(settings.record_cache_bytes),
          capped(settings.page_cache_bytes)};
}

uint64_t ExpectedBlockBytes(const Settings& settings) {
  const uint64_t bytes = CacheSizesOf(settings).block_bytes;
  return IsAuto(settings, &Settings::block_cache_bytes) ? bytes / 16 : bytes;
}

uint64_t OfferedCommandBytes(const Settings& settings) {
  const uint64_t usable = UsableBytes(settings);
  return std::clamp(usable - std::min(usable, kBaseBytes), ReservedCommandBytes(settings),
                    Bytes(settings.command_memory_bytes));
}

uint64_t ReservedCommandBytes(const Settings& settings) {
  return std::min(Bytes(settings.command_memory_bytes), DefaultReservedBytes(NodeMemory(settings)));
}

uint64_t LargeRequestBytes(const Settings& settings) {
  const uint64_t limit = Bytes(settings.client_memory_bytes);
  if (!IsAuto(settings, &Settings::client_memory_bytes)) return limit;
  return std::max(limit, std::min(OfferedCommandBytes(settings), kMaxLargeCommandBytes) / 4);
}

void SetCommandMemory(const Settings& settings) {
  NodeMemoryBytes() = NodeMemory(settings);
  const uint64_t reserved = ReservedCommandBytes(settings);
  MemoryBudget::SetReadPoolBytes(reserved, OfferedCommandBytes(settings));
  script::CompiledCache::SetCapacity(std::min(script::kMaxCompiledBytes, reserved / 2));
}

uint64_t HttpBodyBytes(uint64_t client_memory_bytes) {
  if (client_memory_bytes == 0) return kMaxHttpBodyBytes;
  return std::min(kMaxHttpBodyBytes, client_memory_bytes / 4);
}

uint64_t ScaledDown(uint64_t bytes, uint64_t memory_bytes) {
  const double megabytes = static_cast<double>(memory_bytes) / kMegabyte;
  const double scale = std::min(megabytes / 1900, 0.375 + megabytes / 12288);
  return static_cast<uint64_t>(static_cast<double>(bytes) * std::clamp(scale, 0.25, 1.0));
}

std::optional<int64_t> AutoSize(int64_t Settings::*option, const Settings& settings) {
  if (option == &Settings::node_memory_bytes) return 0;
  // It is odd, so that IsAuto does not mistake a size that an operator has chosen for it.
  if (IsCache(option)) return CacheShare(settings) | 1;
  const uint64_t memory = NodeMemory(settings);
  if (option == &Settings::command_memory_bytes) {
    return std::max(DefaultReservedBytes(memory),
                    std::min(memory / 8 * kLargeCommandEighths, kMaxLargeCommandBytes));
  }
  // The larger it is, the less often compactions rewrite the data. A tiny node has none to spare.
  if (option == &Settings::write_buffer_bytes) {
    const uint64_t spare = memory - std::min(memory, 192 * kMegabyte);
    return std::clamp(std::clamp(spare / 10, memory / 40, memory / 16), kMegabyte, 128 * kMegabyte);
  }
  const AutoOption* row = std::ranges::find(kAutoOptions, option, &AutoOption::member);
  if (row == std::end(kAutoOptions)) return std::nullopt;
  const uint64_t full = std::min(memory / 100 * row->percent, row->max_bytes);
  return std::max(ScaledDown(full, memory), kMegabyte);
}

std::string MemoryTotalWarning(const Settings& settings) {
  const uint64_t memory = NodeMemory(settings);
  if (settings.client_memory_bytes == 0)
    return "maxmemory-clients is 0, so clients can exhaust the memory of this node";
  if (Bytes(settings.node_memory_bytes) > memory) {
    return fmt::format("node-memory exceeds the {} MB that this process may use, so that applies",
                       memory / kMegabyte);
  }
  // In megabytes, so that the sum cannot overflow.
  uint64_t total = kBaseBytes / kMegabyte;
  for (const AutoOption& option : kAutoOptions) total += Bytes(settings.*option.member) / kMegabyte;
  total += 2 * (Bytes(settings.write_buffer_bytes) / kMegabyte);  // a second one is being flushed
  uint64_t caches = 0;
  for (const auto cache : kCaches) {
    if (!IsAuto(settings, cache)) caches += Bytes(settings.*cache) / kMegabyte;
  }
  total += std::max(caches, Bytes(settings.command_memory_bytes) / kMegabyte);
  if (total <= memory / kMegabyte) return {};
  return fmt::format(
      "the memory options add up to {} MB, but this process may use only {} MB; lower the caches, "
      "command-memory or maxmemory-clients",
      total, memory / kMegabyte);
}

}  // namespace metastore::server
