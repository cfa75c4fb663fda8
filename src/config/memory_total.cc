#include "config/memory_total.h"

#include <algorithm>
#include <string>

#include "base/memory_budget.h"
#include "config/options.h"
#include "machine/feature_spec.h"
#include "script/arena.h"
#include "script/compiled_cache.h"
#include "types/core/key_uses.h"

namespace metastore::server {
namespace {

constexpr uint64_t kMegabyte = 1 << 20;
// The program, stacks, compactions, peer connections and the threads of slow scripts.
constexpr uint64_t kBaseBytes = 96 * kMegabyte;
// Receive buffers, fiber stacks and what a Lua arena keeps between scripts.
constexpr uint64_t kIoThreadBytes = 6 * kMegabyte;
// A command is held as a batch, as an entry, in the log's write buffer and in frames to peers.
constexpr uint64_t kInflightCopies = 4;
constexpr uint64_t kMaxHttpBodyBytes = 256 * kMegabyte;
// Larger sizes count as this one, so that the sum cannot overflow.
constexpr int64_t kMaxCountedBytes = int64_t{1} << 56;

// The defaults leave space for the most threads that io-threads chooses by itself.
constexpr int64_t kAssumedIoThreads = 8;
// The rest is for the options of features, which are not scaled.
constexpr uint64_t kUsablePercent = 95;
constexpr uint64_t kFullScale = 1 << 16;
// Below this scale a node would be too limited to be useful, so it warns instead.
constexpr uint64_t kMinScale = kFullScale / 4;

// A command that reads and rewrites data needs up to five times its size. The default of
// command-memory admits an eighth of the memory as data, up to 512 MB.
constexpr uint64_t kLargeCommandEighths = 5;
constexpr uint64_t kMaxLargeCommandBytes = 2560 * kMegabyte;

struct AutoOption {
  int64_t Settings::*member;
  uint64_t percent;
  uint64_t max_bytes = UINT64_MAX;
  uint64_t min_bytes = kMegabyte;
};

// For command-memory, this is the reserved part.
constexpr AutoOption kAutoOptions[] = {
    {&Settings::record_cache_bytes, 10},
    {&Settings::page_cache_bytes, 10},
    {&Settings::block_cache_bytes, 10},
    {&Settings::usage_table_bytes, 3},
    {&Settings::command_memory_bytes, 20, UINT64_MAX, 4 * kMegabyte},
    {&Settings::client_memory_bytes, 20, 1024 * kMegabyte},
    {&Settings::output_memory_bytes, 4, 128 * kMegabyte},
    // Below about 10 MB, flushes follow each other so closely that writes stall.
    {&Settings::write_buffer_bytes, 10, 64 * kMegabyte},
    {&Settings::log_cache_bytes, 2, 64 * kMegabyte},
    {&Settings::max_inflight_bytes, 2, 64 * kMegabyte},
};

uint64_t Bytes(int64_t size) { return static_cast<uint64_t>(std::min(size, kMaxCountedBytes)); }

Settings ScaledDefaults(uint64_t memory_bytes, uint64_t scale) {
  Settings settings;
  settings.io_threads = kAssumedIoThreads;
  settings.script_memory_bytes = static_cast<int64_t>(script::Limits().memory_bytes);
  for (const AutoOption& option : kAutoOptions) {
    const uint64_t full = std::min(memory_bytes / 100 * option.percent, option.max_bytes);
    const uint64_t scaled = scale == kFullScale ? full : full / kFullScale * scale;
    settings.*option.member = static_cast<int64_t>(std::max(scaled, option.min_bytes));
  }
  return settings;
}

uint64_t CompiledBytes(uint64_t reserved_bytes) {
  return std::min(script::kMaxCompiledBytes, reserved_bytes / 2);
}

uint64_t SumOf(const Settings& settings, uint64_t command) {
  const uint64_t caches = Bytes(settings.record_cache_bytes) + Bytes(settings.page_cache_bytes) +
                          Bytes(settings.block_cache_bytes);
  const uint64_t usage = Bytes(settings.usage_table_bytes);
  const uint64_t indexes = usage + std::min<uint64_t>(usage, types::kMaxKeyDirectoryBytes);
  const uint64_t writes = 2 * Bytes(settings.write_buffer_bytes) + Bytes(settings.log_cache_bytes) +
                          kInflightCopies * Bytes(settings.max_inflight_bytes);
  const uint64_t clients = Bytes(settings.client_memory_bytes) +
                           Bytes(settings.output_memory_bytes) +
                           HttpBodyBytes(Bytes(settings.client_memory_bytes));
  // Older state machines do not charge the Lua heap of a write to its command.
  const uint64_t scripts =
      std::min({Bytes(settings.script_memory_bytes), script::Limits().memory_bytes, command}) +
      CompiledBytes(command);
  uint64_t features = 0;
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->options == nullptr || spec->options->memory_bytes == nullptr) continue;
    features += Bytes(spec->options->memory_bytes(settings));
  }
  return caches + indexes + writes + clients + 2 * command + scripts + features + kBaseBytes +
         kIoThreadBytes * Bytes(settings.io_threads);
}

Settings FittingDefaults(uint64_t memory_bytes) {
  const uint64_t usable_bytes = memory_bytes / 100 * kUsablePercent;
  uint64_t scale = kMinScale;
  for (uint64_t step = kFullScale / 2; step > 0; step /= 2) {
    const uint64_t larger = scale + step;
    if (larger > kFullScale) continue;
    const Settings scaled = ScaledDefaults(memory_bytes, larger);
    if (SumOf(scaled, Bytes(scaled.command_memory_bytes)) <= usable_bytes) scale = larger;
  }
  return ScaledDefaults(memory_bytes, scale);
}

}  // namespace

uint64_t ReservedCommandBytes(const Settings& settings, uint64_t memory_bytes) {
  return Bytes(
      std::min(settings.command_memory_bytes, FittingDefaults(memory_bytes).command_memory_bytes));
}

uint64_t LargeRequestBytes(const Settings& settings, uint64_t memory_bytes) {
  const uint64_t limit = Bytes(settings.client_memory_bytes);
  if (settings.client_memory_bytes != AutoSize(&Settings::client_memory_bytes, memory_bytes))
    return limit;
  return std::max(limit, std::min(Bytes(settings.command_memory_bytes), kMaxLargeCommandBytes) / 4);
}

void SetCommandMemory(const Settings& settings) {
  const uint64_t reserved = ReservedCommandBytes(settings);
  MemoryBudget::SetReadPoolBytes(reserved, Bytes(settings.command_memory_bytes));
  script::CompiledCache::SetCapacity(CompiledBytes(reserved));
}

uint64_t HttpBodyBytes(uint64_t client_memory_bytes) {
  if (client_memory_bytes == 0) return kMaxHttpBodyBytes;
  return std::min(kMaxHttpBodyBytes, client_memory_bytes / 4);
}

uint64_t MemoryTotal(const Settings& settings, uint64_t memory_bytes) {
  if (settings.client_memory_bytes == 0) return 0;
  const uint64_t command = Bytes(settings.command_memory_bytes);
  const uint64_t borrowed = Bytes(*AutoSize(&Settings::command_memory_bytes, memory_bytes));
  return SumOf(settings, ReservedCommandBytes(settings, memory_bytes)) + command -
         std::min(command, borrowed);
}

std::optional<int64_t> AutoSize(int64_t Settings::*option, uint64_t memory_bytes) {
  if (std::ranges::count(kAutoOptions, option, &AutoOption::member) == 0) return std::nullopt;
  const int64_t size = FittingDefaults(memory_bytes).*option;
  if (option != &Settings::command_memory_bytes) return size;
  const uint64_t large = std::min(memory_bytes / 8 * kLargeCommandEighths, kMaxLargeCommandBytes);
  return std::max(size, static_cast<int64_t>(large));
}

std::string MemoryTotalWarning(const Settings& settings, uint64_t memory_bytes) {
  const uint64_t total = MemoryTotal(settings, memory_bytes);
  if (total == 0) return "maxmemory-clients is 0, so clients can exhaust the memory of this node";
  if (total <= memory_bytes) return {};
  return "the memory options add up to " + std::to_string(total / kMegabyte) +
         " MB, but this process may use only " + std::to_string(memory_bytes / kMegabyte) +
         " MB and could be killed under load; lower the caches, command-memory or "
         "maxmemory-clients";
}

}  // namespace metastore::server
